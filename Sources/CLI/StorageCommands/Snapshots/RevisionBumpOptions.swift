import ArgumentParser
import MartletBackup
import MartletClientCore

/// The options that make clients of a restored keyspace discard what they have cached.
struct RevisionBumpOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Raise the revision by more than the writes since the snapshot. Needs --mark-compacted.",
            valueName: "count"
        )
    )
    var bumpRevision: Int64?

    @Flag(help: "Compact all history, so that watchers list again. Needs --bump-revision.")
    var markCompacted = false

    var options: KeyspaceImporter.Options {
        KeyspaceImporter.Options(revisionBump: bumpRevision ?? 0, marksCompacted: markCompacted)
    }

    func validate() throws {
        if let problem = options.problem { throw ValidationError("\(problem).") }
    }
}
