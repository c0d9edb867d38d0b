import Testing

@testable import MartletServiceModel

func json(_ text: String) throws -> FlagValue { try FlagValue(parsing: Array(text.utf8)) }

/// A definition with the flag `f`, whose variants are `on` and `off`.
func definition(targeting: String, evaluators: String = "{}", metadata: String = "{}") -> String {
    """
    {"flags": {"f": {"state": "ENABLED", "variants": {"on": true, "off": false}, "defaultVariant": "off",
    "targeting": \(targeting)}}, "$evaluators": \(evaluators), "metadata": \(metadata)}
    """
}

struct DefinitionTests {
    private func fault(_ text: String) -> String? {
        #expect(throws: FlagFormatError.self) { try FlagDefinition(json: text) }?.description
    }

    @Test func numbersAndStringsSurviveARoundTrip() throws {
        let text =
            #"{"a":[1,1.0,-0.5,1e+30,9223372036854775807],"b":"é😀\n\"\\\u0001","c":{},"d":null}"#
        #expect(try json(text).description == text)
        #expect(try FlagValue(parsing: json(text).json(isIndented: true)) == json(text))
        #expect(try json("\u{feff}\r\n\"\\ud83d\\ude00\\/\"") == "😀/")
    }

    @Test(arguments: [
        ("", "line 1, column 1: expected a value, but the text ends"),
        ("{\"é\": 1,\n }", "line 2, column 2: expected a name in double quotes"),
        (#"{"é": 1, "é": 2}"#, "line 1, column 10: the name 'é' appears twice in this object"),
        ("[01]", "line 1, column 3: expected ',' or ']'"),
        ("[1e999]", "line 1, column 2: the number is out of range"),
        (#""\ud83d""#, "line 1, column 8: a surrogate is not paired"),
        ("{} x", "line 1, column 4: expected the end of the text"),
        (
            String(repeating: "[", count: 9_999),
            "line 1, column 65: values are nested more than 64 deep"
        ),
    ])
    func syntaxErrorsHaveALineAndColumn(text: String, message: String) {
        #expect(fault(text) == message)
    }

    @Test(arguments: [
        (#"{"state": "on", "variants": {"a": 1}}"#, "flags.f.state"),
        (#"{"state": "ENABLED", "variants": {}}"#, "flags.f.variants"),
        (#"{"state": "ENABLED", "variants": {"a": 1, "b": "x"}}"#, "flags.f.variants.b"),
        (#"{"state": "ENABLED", "variants": {"a": null}}"#, "flags.f.variants.a"),
        (
            #"{"state": "ENABLED", "variants": {"a": 1}, "defaultVariant": "b"}"#,
            "flags.f.defaultVariant"
        ),
        (#"{"state": "ENABLED", "variants": {"a": 1}, "targetting": {}}"#, "flags.f"),
        (#"{"state": "ENABLED", "variants": {"a": 1}, "targeting": "a"}"#, "flags.f.targeting"),
        (
            #"{"state": "ENABLED", "variants": {"a": 1}, "metadata": {"m": []}}"#,
            "flags.f.metadata.m"
        ),
    ])
    func invalidFlagsNameThePlace(flag: String, path: String) {
        #expect(fault(#"{"flags": {"f": \#(flag)}}"#)?.hasPrefix(path + ": ") == true)
    }

    @Test(arguments: [
        (#"{"if": [{"equals": [1, 1]}, "on"]}"#, ".if[0]: unknown operator 'equals'"),
        (#"{"if": [true, "onn"]}"#, ".if[1]: flags.f has no variant 'onn'"),
        (#"{"if": [{"==": [1]}, "on"]}"#, ".if[0].==: expected 2 arguments, not 1"),
        (
            #"{"sem_ver": [{"var": "v"}, ">", 1.10]}"#,
            ".sem_ver[2]: put the version in quotes: as a number, 1.10 would be 1.1"
        ),
        (#"{"$ref": "staff"}"#, ".$ref: $evaluators has no 'staff'"),
        (
            #"{"fractional": [["on", 0.5]]}"#,
            ".fractional[0][1]: a weight is a whole number that is not negative"
        ),
        (
            #"{"fractional": [["on", 1], ["of", 1]]}"#,
            ".fractional[1][0]: flags.f has no variant 'of'"
        ),
        (
            #"{"fractional": [["on", 2147483647], ["off"]]}"#,
            ".fractional: the weights add up to more than 2147483647"
        ),
        (
            #"{"sem_ver": [{"var": "v"}, ">", "1.x"]}"#,
            ".sem_ver[2]: expected a semantic version such as 1.4.0"
        ),
        (#"{"ends_with": [{"var": "v"}, 1]}"#, ".ends_with[1]: expected a string, not a number"),
    ])
    func invalidRulesNameThePlace(rule: String, message: String) {
        #expect(fault(definition(targeting: rule)) == "flags.f.targeting" + message)
    }

    @Test func referencesAreCheckedThroughEvaluators() {
        let rule = #"{"$ref": "a"}"#
        #expect(
            fault(
                definition(
                    targeting: rule,
                    evaluators: #"{"a": {"$ref": "b"}, "b": {"!": {"$ref": "a"}}}"#
                )
            )
                == "$evaluators.b.!.$ref: the evaluator 'a' refers to itself"
        )
        #expect(
            fault(definition(targeting: rule, evaluators: #"{"a": {"if": [true, "x"]}}"#))
                == "$evaluators.a.if[1]: flags.f has no variant 'x'"
        )
        for step in [1, -1] {
            let chain = (1_000..<2_000).map { #""e\#($0)": {"$ref": "e\#($0 + step)"}"# }
            let evaluators = #"{"e999": true, "e2000": true, \#(chain.joined(separator: ","))}"#
            #expect(
                fault(definition(targeting: "{}", evaluators: evaluators))?.hasSuffix(
                    "more than 64 deep"
                ) == true
            )
        }
    }

    @Test func aLargeDefinitionIsRejected() {
        let text = String(repeating: "x", count: FlagLimits.definitionBytesMax)
        #expect(fault(#"{"flags": {}, "$comment": "\#(text)"}"#)?.contains("larger than") == true)
    }

    @Test func aListOfFlagsBecomesAnObject() throws {
        let flag = #""state": "ENABLED", "variants": {"a": 1}"#
        let listed = try FlagDefinition(json: #"{"flags": [{"key": "f", \#(flag)}]}"#)
        #expect(try listed.document == json(#"{"flags": {"f": {\#(flag)}}}"#))
    }

    @Test func changesAreDescribed() throws {
        let first = try FlagDefinition(json: definition(targeting: "{}"))
        let disabled = try #require(try first.setting("f", isEnabled: false))
        let other = try FlagDefinition(
            json: definition(targeting: #"{"$ref": "e"}"#, evaluators: #"{"e": "on"}"#)
        )
        #expect(first.changes(since: nil) == "added f")
        #expect(disabled.changes(since: first) == "disabled f")
        #expect(other.changes(since: disabled) == "added evaluator e; changed f")
        #expect(try first.setting("g", isEnabled: false) == nil)
    }
}
