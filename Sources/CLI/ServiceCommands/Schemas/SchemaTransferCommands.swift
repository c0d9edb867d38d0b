import ArgumentParser
import MartletCLISupport
import MartletClient
import MartletHost

struct SchemaExport: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "export",
        abstract:
            "Print all schemas with their IDs, versions and compatibility levels, as JSON Lines.",
        discussion: """
            --endpoints may name any registry with Confluent's API. Only the subjects that the user \
            may describe are exported.
            """
    )

    @Option(
        help: ArgumentHelp(
            "The path under which another registry serves the API, such as /apis/ccompat/v7.",
            valueName: "path"
        )
    )
    var pathPrefix: String?

    @OptionGroup(title: "Connection") var http: HTTPOptions

    private var root: String {
        (pathPrefix ?? "").split(separator: "/").map { "/" + $0 }.joined()
    }

    func validate() throws {
        guard
            root.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "/-._~".contains($0)) })
        else { throw ValidationError("--path-prefix may have only letters, digits and / - . _ ~") }
    }

    func run() async throws {
        // Nothing is printed until all has been read, so that a failure cannot leave a partial export.
        let archive = try await http.withServices { client in
            try await Progress.during("exporting schemas") {
                try await read(SchemaRegistryClient(client, root: root))
            }
        }
        try Output.send(archive.encoded())
    }

    private func read(_ schemas: SchemaRegistryClient) async throws -> SchemaArchive {
        var archive = SchemaArchive()
        let subjects = try await schemas.subjects(includingDeleted: true).sorted()
        for subject in [nil] + subjects.map(Optional.some) {
            let config = try await schemas.config(of: subject, inherited: false)
            if config != SchemaConfig() {
                archive.settings.append(
                    .init(
                        subject: subject,
                        compatibility: config.compatibility,
                        normalize: config.normalize,
                        validateNewSchemas: config.validateNewSchemas
                    )
                )
            }
            guard let subject else { continue }
            let history = try await schemas.history(of: subject)
            if history.contains(where: \.version.hasRules) {
                Output.warn("the rules of subject \(subject) are not exported")
            }
            archive.versions += history.map { found, isDeleted in
                SchemaArchive.Version(
                    subject: subject,
                    version: found.version,
                    id: found.id,
                    schemaType: found.definition.format,
                    schema: found.definition.text,
                    references: found.definition.references,
                    metadata: found.metadata,
                    deleted: isDeleted
                )
            }
            Progress.update("exported \(Count.of(archive.versions.count, "version"))")
        }
        return archive
    }
}

struct SchemaImport: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "import",
        abstract: "Register the schemas of an export under their original IDs and versions.",
        discussion: """
            It needs a tenant admin, and keeps the registry in import mode while it runs. Existing \
            schemas are never replaced, and repeating an import adds only what is new. What the \
            registry rejects is skipped and listed, and the exit code is then 1.
            """
    )

    private static let importMode = "IMPORT"

    @Argument(
        help: "The output of 'martlet schema export', or - for standard input.",
        completion: .file()
    )
    var file: String

    @OptionGroup var output: OutputOptions
    @OptionGroup(title: "Connection") var http: HTTPOptions

    func run() async throws {
        let archive = try read()
        let importer = try await http.withServices { client -> SchemaImporter in
            let schemas = client.schemas
            var importer = SchemaImporter(schemas: schemas)
            let former = try await schemas.mode(of: nil, inherited: true)
            try await schemas.setMode(Self.importMode, of: nil, force: true)
            do {
                try await Progress.during("importing schemas") {
                    try await importer.write(archive)
                }
            } catch {
                Output.warn(importer.progress(through: archive))
                await restore(former, of: schemas)
                throw error
            }
            await restore(former, of: schemas)
            return importer
        }
        let (versions, subjects) = (
            importer.imported.count, Set(importer.imported.map(\.subject)).count
        )
        var summary: OutputValue = ["subjects": .integer(subjects), "versions": .integer(versions)]
        if !importer.skipped.isEmpty {
            let list = OutputValue.list(importer.skipped)
            summary = summary.appending([OutputValue.Field(name: "skipped", value: list)])
        }
        output.show(
            summary,
            message: "imported \(Count.of(versions, "version")) of \(Count.of(subjects, "subject"))"
        )
        guard importer.skipped.isEmpty else {
            throw CommandFailure(
                failure: "cannot import \(Count.of(importer.skipped.count, "line"))",
                cause: "the warnings above give the reasons",
                fix: "correct or remove those lines, and import again; what was imported stays"
            )
        }
    }

    private func read() throws(CLIError) -> SchemaArchive {
        var reader = try LineReader(
            path: file,
            alternative: "use the output of 'martlet schema export'"
        )
        var (archive, number) = (SchemaArchive(), 0)
        while let lines = try reader.next() {
            for line in lines {
                number += 1
                try archive.add(line, number: number)
            }
        }
        guard archive != SchemaArchive() else {
            throw CLIError(
                failure: "nothing to import",
                cause: "the input is empty, as after an export that failed",
                fix: "check the errors of 'martlet schema export'"
            )
        }
        return archive
    }

    private func restore(_ mode: String?, of schemas: SchemaRegistryClient) async {
        if mode != Self.importMode, (try? await schemas.setMode(mode, of: nil)) != nil { return }
        Output.warn(
            "the registry stays in import mode, and rejects new schemas until you run: "
                + "martlet schema mode --set readwrite"
        )
    }
}
