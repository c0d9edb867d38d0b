import MartletCLISupport
import MartletHost
import MartletMirroring
import MartletResources

extension MirrorReport {
    static func read(
        _ settings: MirrorSettings,
        _ target: MirrorSide,
        depth: Depth = .contents
    ) async throws -> MirrorReport {
        do {
            return try await MirrorReport(settings, depth: depth)
        } catch {
            throw try await target.explain(error)
        }
    }

    /// After a promotion, `earlier` is the report before it, which has the differences that were accepted.
    func show(as format: OutputFormat, promotedFrom earlier: MirrorReport? = nil) {
        let lagTitle = earlier == nil ? "LAG" : "NOT COPIED"
        value(judgedBy: earlier ?? self).show(as: format) {
            guard !copies.isEmpty else {
                return Output.message("the target has no mirrored topics or keyspaces")
            }
            Table.show([["KIND", "NAME", "STATE", lagTitle, "AS OF"]] + copies.map(\.row))
            Table.showSection(
                ["GROUP", "PARTITIONS BEHIND", "MEMBERS ON TARGET"],
                groups.map { [$0.name, "\($0.partitionsBehind)", $0.isActive ? "yes" : "no"] }
            )
        }
        for copy in copies {
            for problem in [copy.problem, copy.shortfall].compactMap(\.self) + copy.mismatches {
                Output.warn("\(copy.kind.rawValue) '\(copy.name)': \(problem)")
            }
        }
        for group in groups {
            for mismatch in group.mismatches { Output.warn("group '\(group.name)': \(mismatch)") }
        }
        for omission in omissions.unaccepted {
            Output.warn(
                "\(omission.description): \(omission.fix), or add --accept \(omission.name)"
            )
        }
        for warning in warnings { Output.warn(warning) }
        if let sourceProblem {
            Output.warn(
                "the source was not read (\(sourceProblem)); it may have taken more writes than the mirror saw"
            )
        }
    }

    private func value(judgedBy compared: MirrorReport) -> OutputValue {
        let groups = groups.map { group -> OutputValue in
            [
                "name": .text(group.name), "partitions_behind": .integer(group.partitionsBehind),
                "active_on_target": .flag(group.isActive),
                "partitions_ahead": .integer(group.partitionsAhead),
            ]
        }
        return [
            "caught_up": .flag(compared.isCaughtUp),
            "source_problem": .optional(sourceProblem),
            "topics": .list(copies.filter { $0.kind == .topic }.map(\.value)),
            "keyspaces": .list(copies.filter { $0.kind == .keyspace }.map(\.value)),
            "groups": .list(groups),
            "differences": .list(compared.differences.map { .text($0.description) }),
            "omissions": .texts(Set(omissions.risks.map(\.name)).sorted()),
            "warnings": .list(warnings.map { .text($0) }),
        ]
    }
}

extension MirrorReport.Copy {
    fileprivate var row: [String] {
        let unit = kind == .topic ? "offset" : "revision"
        let amount = lag.map { Count.of(Int($0), unit) } ?? (positions.isEmpty ? "-" : "unknown")
        let time = recordedAt.map { UTCTime.text($0) } ?? (lag == nil ? "-" : "now")
        return [kind.rawValue, name, state.rawValue, amount, time]
    }

    fileprivate var value: OutputValue {
        let common: OutputValue = [
            "name": .text(name), "state": .text(state.rawValue), "problem": .optional(problem),
            "lag": .integer(lag), "as_of": .optional(recordedAt.map { UTCTime.text($0) }),
        ]
        guard kind == .topic else {
            return common.appending([
                OutputValue.Field(name: "revision", value: .integer(positions.first?.copied)),
                OutputValue.Field(
                    name: "source_revision",
                    value: .integer(positions.first?.sourceEnd)
                ),
            ])
        }
        let partitions = positions.map { position -> OutputValue in
            [
                "partition": .integer(position.partition), "copied": .integer(position.copied),
                "source_end": .integer(position.sourceEnd), "lag": .integer(lag(at: position)),
            ]
        }
        return common.appending([OutputValue.Field(name: "partitions", value: .list(partitions))])
    }
}

extension LossPlan {
    /// The risks that are not accepted, in one line; nil if there is none.
    var objections: String? { unaccepted.isEmpty ? nil : refusalCause }

    /// How to avoid the first of them.
    var advice: String? { unaccepted.first?.fix }
}
