#include "protobuf.h"

#if !__has_include(<google/protobuf/compiler/parser.h>)
#error "libprotobuf is missing: run Tools/libraries, or any build target of the Makefile"
#endif

#include <google/protobuf/any.pb.h>
#include <google/protobuf/api.pb.h>
#include <google/protobuf/compiler/parser.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/duration.pb.h>
#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/empty.pb.h>
#include <google/protobuf/field_mask.pb.h>
#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/struct.pb.h>
#include <google/protobuf/text_format.h>
#include <google/protobuf/timestamp.pb.h>
#include <google/protobuf/wrappers.pb.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <memory>
#include <set>
#include <stdexcept>

namespace pb = google::protobuf;

struct martlet_proto_result {
    bool failed;
    std::string bytes;
};

namespace {

// libprotobuf trusts its input: it recurses without limit, and some of its checks are quadratic.

// The nesting of braces in the text, and the number of parts in an option's name.
constexpr int kMaxNesting = 32;
// The tokens in one file; the parser holds about 400 bytes for each.
constexpr int kMaxTokens = 250'000;
// The length of a fully qualified name, which is stored again for everything declared inside it.
constexpr size_t kMaxNameBytes = 512;
// The pairwise checks among reserved ranges, extension ranges, fields and options in one file.
constexpr size_t kMaxPairs = 1'000'000;
// Bytes of custom options times the fields of the widest message, which bounds their memory.
constexpr size_t kMaxOptionCost = 32'000'000;

constexpr char kNoEditions[] = "editions are not supported: use proto2 or proto3 syntax";

void require(bool condition, const std::string &message) {
    if (!condition) throw std::runtime_error(message);
}

// Keeps the first error of the parser.
struct FirstError : pb::io::ErrorCollector {
    std::string text;

    void AddError(int line, int column, const std::string &message) override {
        if (!text.empty()) return;
        text = "line " + std::to_string(line + 1) + ", column " + std::to_string(column + 1) + ": " +
               message;
    }
};

// `comments` must be the style of the parser that follows, or closing tokens could hide in its comments.
void checkTokens(const uint8_t *text, size_t size, pb::io::Tokenizer::CommentStyle comments) {
    pb::io::ArrayInputStream input(text, int(size));
    FirstError ignored;
    pb::io::Tokenizer tokenizer(&input, &ignored);
    tokenizer.set_comment_style(comments);
    int braces = 0, angles = 0, brackets = 0;
    for (int count = 1; tokenizer.Next(); count++) {
        if (count > kMaxTokens) {
            throw std::runtime_error("the file has more than " + std::to_string(kMaxTokens) + " tokens");
        }
        const std::string &token = tokenizer.current().text;
        braces = std::max(0, braces + (token == "{") - (token == "}"));
        angles = std::max(0, angles + (token == "<") - (token == ">"));
        brackets = std::max(0, brackets + (token == "[") - (token == "]"));
        if (std::max(braces + angles, brackets) > kMaxNesting) {
            throw std::runtime_error("declarations are nested more than " +
                                     std::to_string(kMaxNesting) + " levels deep");
        }
    }
}

// Moves the messages that the parser generates for maps and groups behind the declared ones, because
// Confluent's message indexes count only the declared messages of a .proto text.
template <typename Parent>
void moveGeneratedTypesLast(const Parent &parent, pb::RepeatedPtrField<pb::DescriptorProto> &types,
                            const pb::RepeatedPtrField<pb::FieldDescriptorProto> &fields) {
    std::set<std::string> groups;
    for (const auto *list : {&fields, &parent.extension()}) {
        for (const auto &field : *list) {
            if (field.type() == pb::FieldDescriptorProto::TYPE_GROUP) groups.insert(field.type_name());
        }
    }
    std::vector<pb::DescriptorProto *> declared, generated;
    for (auto &type : types) {
        (type.options().map_entry() || groups.count(type.name()) ? generated : declared).push_back(&type);
    }
    declared.insert(declared.end(), generated.begin(), generated.end());
    std::copy(declared.begin(), declared.end(), types.pointer_begin());
    for (auto &type : types) moveGeneratedTypesLast(type, *type.mutable_nested_type(), type.field());
}

// Calls `visit` with every FileOptions, MessageOptions and so on inside a descriptor.
void forEachOptions(pb::Message &descriptor, const std::function<void(pb::Message &)> &visit) {
    const pb::Reflection &reflection = *descriptor.GetReflection();
    std::vector<const pb::FieldDescriptor *> fields;
    reflection.ListFields(descriptor, &fields);
    for (const auto *field : fields) {
        if (field->message_type() == nullptr) continue;
        if (field->name() == "options") {
            visit(*reflection.MutableMessage(&descriptor, field));
        } else if (field->is_repeated()) {
            for (int index = 0; index < reflection.FieldSize(descriptor, field); index++) {
                forEachOptions(*reflection.MutableRepeatedMessage(&descriptor, field, index), visit);
            }
        }
    }
}

pb::MutableRepeatedFieldRef<pb::UninterpretedOption> uninterpreted(pb::Message &options) {
    const auto *field = options.GetDescriptor()->FindFieldByName("uninterpreted_option");
    return options.GetReflection()->GetMutableRepeatedFieldRef<pb::UninterpretedOption>(&options, field);
}

// Drops the standard options that this version of libprotobuf does not know, such as `debug_redact`.
// It also takes `inf` and `nan` only for enum constants, so they get their numeric values too.
void adaptNewerOptions(pb::Message &options) {
    auto list = uninterpreted(options);
    std::vector<pb::UninterpretedOption> kept;
    for (int index = 0; index < list.size(); index++) {
        pb::UninterpretedOption scratch;
        const auto &option = list.Get(index, &scratch);
        require(option.name_size() > 0 && option.name_size() <= kMaxNesting,
                "an option's name must have 1 to " + std::to_string(kMaxNesting) + " parts");
        const auto &aggregate = option.aggregate_value();
        checkTokens(reinterpret_cast<const uint8_t *>(aggregate.data()), aggregate.size(),
                    pb::io::Tokenizer::SH_COMMENT_STYLE);
        const auto &name = option.name(0);
        if (name.is_extension() || options.GetDescriptor()->FindFieldByName(name.name_part())) {
            kept.push_back(option);
            if (option.identifier_value() == "inf") kept.back().set_double_value(INFINITY);
            if (option.identifier_value() == "nan") kept.back().set_double_value(NAN);
        }
    }
    list.CopyFrom(kept);
}

// Estimates what linking a file costs.
struct Cost {
    size_t pairs = 0;
    size_t widestMessage = 1;

    static size_t qualify(size_t scopeBytes, const std::string &name) {
        require(scopeBytes + name.size() <= kMaxNameBytes,
                "a qualified name is longer than " + std::to_string(kMaxNameBytes) + " bytes");
        return scopeBytes + name.size() + 1;
    }

    void add(const pb::EnumDescriptorProto &type, size_t scopeBytes) {
        qualify(scopeBytes, type.name());
        size_t ranges = type.reserved_range_size();
        pairs += ranges * (ranges + type.value_size());
    }

    void add(const pb::DescriptorProto &type, size_t scopeBytes) {
        scopeBytes = qualify(scopeBytes, type.name());
        size_t ranges = type.reserved_range_size() + type.extension_range_size();
        pairs += ranges * (ranges + type.field_size());
        widestMessage = std::max<size_t>(widestMessage, type.field_size());
        for (const auto &nested : type.nested_type()) add(nested, scopeBytes);
        for (const auto &nested : type.enum_type()) add(nested, scopeBytes);
    }

    void add(const pb::FileDescriptorProto &file) {
        size_t scopeBytes = qualify(0, file.package());
        for (const auto &type : file.message_type()) add(type, scopeBytes);
        for (const auto &type : file.enum_type()) add(type, scopeBytes);
        for (const auto &service : file.service()) qualify(scopeBytes, service.name());
    }
};

void prepareForLinking(pb::FileDescriptorSet &set, pb::FileDescriptorProto &file) {
    Cost cost;
    for (const auto &each : set.file()) {
        cost.pairs = 0;
        cost.add(each);
    }
    size_t optionBytes = 0;
    forEachOptions(file, [&](pb::Message &options) {
        adaptNewerOptions(options);
        size_t count = uninterpreted(options).size();
        cost.pairs += count * count;
        optionBytes += options.ByteSizeLong();
    });
    require(cost.pairs <= kMaxPairs && optionBytes * cost.widestMessage <= kMaxOptionCost,
            "the file has too many options, reserved ranges or extension ranges");
}

// Replaces a linked file's options by their names and values in text format.
void uninterpretOptions(pb::FileDescriptorProto &file, const pb::DescriptorPool &pool) {
    pb::DynamicMessageFactory factory;
    pb::TextFormat::Printer printer;
    printer.SetSingleLineMode(true);
    printer.SetHideUnknownFields(true);
    printer.SetUseUtf8StringEscaping(true);
    forEachOptions(file, [&](pb::Message &options) {
        // Custom options are extensions of the pool's own copy of descriptor.proto.
        const auto *type = pool.FindMessageTypeByName(options.GetDescriptor()->full_name());
        std::unique_ptr<pb::Message> typed(type ? factory.GetPrototype(type)->New() : options.New());
        std::string bytes = options.SerializePartialAsString();
        pb::io::CodedInputStream input(reinterpret_cast<const uint8_t *>(bytes.data()), bytes.size());
        input.SetRecursionLimit(kMaxNesting);
        require(typed->ParsePartialFromCodedStream(&input), "an option has an invalid value");
        options.Clear();
        std::vector<const pb::FieldDescriptor *> fields;
        typed->GetReflection()->ListFields(*typed, &fields);
        for (const auto *field : fields) {
            int count = field->is_repeated() ? typed->GetReflection()->FieldSize(*typed, field) : 1;
            for (int index = 0; index < count; index++) {
                pb::UninterpretedOption option;
                auto &name = *option.add_name();
                name.set_is_extension(field->is_extension());
                name.set_name_part(field->is_extension() ? field->full_name() : field->name());
                printer.PrintFieldValueToString(*typed, field, field->is_repeated() ? index : -1,
                                                field->message_type()
                                                    ? option.mutable_aggregate_value()
                                                    : option.mutable_identifier_value());
                uninterpreted(options).Add(option);
            }
        }
    });
}

// Replaces the option value `-inf`, which this version's parser rejects, by a literal that overflows.
std::string adaptNewerSyntax(const uint8_t *text, size_t size) {
    pb::io::ArrayInputStream input(text, int(size));
    FirstError error;
    pb::io::Tokenizer tokenizer(&input, &error);
    std::string adapted;
    bool isNegativeValue = false, isChanged = false;
    while (tokenizer.Next()) {
        const auto &token = tokenizer.current(), &previous = tokenizer.previous();
        if (adapted.empty()) require(token.text != "edition", kNoEditions);
        // Tokens keep their places for error messages.
        adapted.append(token.line - previous.line, '\n');
        adapted.append(token.column - (token.line == previous.line ? previous.end_column : 0), ' ');
        bool isInfinity = isNegativeValue && token.text == "inf";
        adapted += isInfinity ? "1e999" : token.text;
        isChanged |= isInfinity;
        isNegativeValue = previous.text == "=" && token.text == "-";
    }
    return isChanged && error.text.empty() ? adapted : std::string(text, text + size);
}

std::string parse(const uint8_t *text, size_t size) {
    checkTokens(text, size, pb::io::Tokenizer::CPP_COMMENT_STYLE);
    std::string adapted = adaptNewerSyntax(text, size);
    pb::io::ArrayInputStream input(adapted.data(), int(adapted.size()));
    FirstError error;
    pb::io::Tokenizer tokenizer(&input, &error);
    pb::compiler::Parser parser;
    parser.RecordErrorsTo(&error);
    pb::FileDescriptorProto file;
    bool parsed = parser.Parse(&tokenizer, &file);
    require(parsed && error.text.empty(), error.text);
    file.clear_source_code_info();
    moveGeneratedTypesLast(file, *file.mutable_message_type(), file.extension());
    return file.SerializeAsString();
}

void listFields(pb::DescriptorProto &type, std::vector<pb::FieldDescriptorProto *> &fields) {
    for (auto &field : *type.mutable_field()) fields.push_back(&field);
    for (auto &field : *type.mutable_extension()) fields.push_back(&field);
    for (auto &nested : *type.mutable_nested_type()) listFields(nested, fields);
}

// All fields and extensions of a file, in an order that linking keeps.
std::vector<pb::FieldDescriptorProto *> fieldsOf(pb::FileDescriptorProto &file) {
    std::vector<pb::FieldDescriptorProto *> fields;
    for (auto &field : *file.mutable_extension()) fields.push_back(&field);
    for (auto &type : *file.mutable_message_type()) listFields(type, fields);
    return fields;
}

// Builds files in a pool. This version of libprotobuf rejects proto3 fields whose names differ only in
// case or underscores, which current protoc accepts. A file that has passed every other check of proto3
// is therefore built again as proto2, and so is one that uses the enums of such a file.
class Linker : pb::DescriptorPool::ErrorCollector {
public:
    const pb::DescriptorPool &pool() const { return *pool_; }

    const pb::FileDescriptor &add(const pb::FileDescriptorProto &file) {
        if (const auto *linked = build(file)) return *linked;
        pb::FileDescriptorProto relaxed = file;
        relaxed.clear_syntax();
        for (auto *field : fieldsOf(relaxed)) field->clear_proto3_optional();
        const auto *linked = build(relaxed);
        require(linked != nullptr, "the file cannot be linked");
        relaxed_.insert(linked);
        return *linked;
    }

    // Adds a file, and returns its linked form with its own syntax.
    pb::FileDescriptorProto link(pb::FileDescriptorProto &file) {
        const auto &linked = add(file);
        pb::FileDescriptorProto output;
        linked.CopyTo(&output);
        if (!relaxed_.count(&linked)) return output;
        output.set_syntax(file.syntax());
        auto before = fieldsOf(file), after = fieldsOf(output);
        for (size_t index = 0; index < before.size(); index++) {
            if (before[index]->proto3_optional()) after.at(index)->set_proto3_optional(true);
        }
        return output;
    }

private:
    std::unique_ptr<pb::DescriptorPool> pool_ = std::make_unique<pb::DescriptorPool>();
    std::set<const pb::FileDescriptor *> relaxed_;
    std::string firstError_;

    // Returns null if the file has only the errors that proto2 avoids, and throws for any other.
    const pb::FileDescriptor *build(const pb::FileDescriptorProto &file) {
        const pb::FileDescriptor *linked = nullptr;
        try {
            linked = pool_->BuildFileCollectingErrors(file, this);
        } catch (...) {
            // The destructor of a pool that was interrupted fails an assertion, which would abort.
            static_cast<void>(pool_.release());
            throw;
        }
        require(firstError_.empty(), firstError_);
        return linked;
    }

    void AddError(const std::string &file, const std::string &element, const pb::Message *,
                  ErrorLocation, const std::string &message) override {
        if (!firstError_.empty() || isAvoidedByProto2(message)) return;
        firstError_ = element == file ? message : element + ": " + message;
    }

    bool isAvoidedByProto2(const std::string &error) const {
        if (error.rfind("The JSON camel-case name of field", 0) == 0) return true;
        const std::string prefix = "Enum type \"";
        size_t end = error.find("\" is not a proto3 enum");
        if (error.rfind(prefix, 0) != 0 || end == std::string::npos) return false;
        const auto *type = pool_->FindEnumTypeByName(error.substr(prefix.size(), end - prefix.size()));
        return type != nullptr && relaxed_.count(type->file());
    }
};

std::string linkLast(const uint8_t *bytes, size_t size) {
    pb::FileDescriptorSet set;
    require(set.ParseFromArray(bytes, int(size)) && set.file_size() > 0, "invalid FileDescriptorProto");
    pb::FileDescriptorProto &file = *set.mutable_file(set.file_size() - 1);
    require(file.syntax() != "editions", kNoEditions);
    file.clear_source_code_info();
    // A missing weak import would be replaced by a placeholder instead of being reported.
    file.clear_weak_dependency();
    prepareForLinking(set, file);
    Linker linker;
    for (int index = 0; index < set.file_size() - 1; index++) linker.add(set.file(index));
    pb::FileDescriptorSet output;
    *output.add_file() = linker.link(file);
    output.add_file()->CopyFrom(output.file(0));
    uninterpretOptions(*output.mutable_file(1), linker.pool());
    return output.SerializePartialAsString();
}

std::string wellKnown(const uint8_t *path, size_t size) {
    // Naming a type of each file makes the linker take it from the static archive.
    for (const auto *type :
         {pb::Any::descriptor(), pb::Api::descriptor(), pb::FileDescriptorProto::descriptor(),
          pb::Duration::descriptor(), pb::Empty::descriptor(), pb::FieldMask::descriptor(),
          pb::SourceContext::descriptor(), pb::Struct::descriptor(), pb::Timestamp::descriptor(),
          pb::Type::descriptor(), pb::BoolValue::descriptor()}) {
        if (type->file()->name() != std::string(path, path + size)) continue;
        pb::FileDescriptorProto file;
        type->file()->CopyTo(&file);
        return file.SerializeAsString();
    }
    throw std::runtime_error("not a well-known file");
}

martlet_proto_result *run(std::string (*operation)(const uint8_t *, size_t), const uint8_t *bytes,
                          size_t size) {
    // libprotobuf would log warnings about users' schemas to standard error.
    static auto *previousHandler __attribute__((unused)) = pb::SetLogHandler(nullptr);
    try {
        return new martlet_proto_result{false, operation(bytes, size)};
    } catch (const std::exception &error) {
        // This includes libprotobuf's failed assertions.
        return new martlet_proto_result{true, error.what()};
    }
}

}  // namespace

martlet_proto_result *martlet_proto_parse(const uint8_t *text, size_t size) {
    return run(parse, text, size);
}

martlet_proto_result *martlet_proto_link(const uint8_t *set, size_t size) {
    return run(linkLast, set, size);
}

martlet_proto_result *martlet_proto_well_known(const uint8_t *path, size_t size) {
    return run(wellKnown, path, size);
}

bool martlet_proto_failed(const martlet_proto_result *result) { return result->failed; }

size_t martlet_proto_size(const martlet_proto_result *result) { return result->bytes.size(); }

void martlet_proto_finish(martlet_proto_result *result, uint8_t *bytes) {
    std::copy(result->bytes.begin(), result->bytes.end(), bytes);
    delete result;
}
