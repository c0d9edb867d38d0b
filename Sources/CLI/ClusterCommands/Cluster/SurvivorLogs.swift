import MartletCLISupport
import MartletClientCore
import MartletFormats
import MartletModel
import MartletMonitoring
import MartletResources

/// The comparison of the members' logs that `cluster status` adds when there is no quorum.
struct SurvivorLogs {
    static let header = ["LOG ENTRIES", "GROUPS BEHIND", "ENTRIES BEHIND"]

    private var members: [LogComparison] = []

    /// Where each member is behind, and what could not be compared.
    private(set) var notes: [String] = []

    /// Nil for a server without diagnostic reports, such as etcd.
    init?(_ client: EtcdClient, reachable: [Member], _ target: EtcdTarget) async {
        var answers: [MemberAnswer]
        do throws(ClientError) {
            answers = try await client.reports([.groups])
        } catch {
            if error.isUnimplemented { return nil }
            notes = ["the members' logs were not compared: \(error)"]
            return
        }
        // Survivors may be cut off from each other.
        for (index, answer) in answers.enumerated() where answer.report == nil {
            guard let endpoint = reachable.first(where: { $0.id == answer.id })?.endpoint else {
                continue
            }
            let direct = try? await target.withClient(at: [endpoint]) {
                try await $0.reports([.groups])
            }
            answers[index] = direct?.first { $0.id == answer.id } ?? answer
        }
        members = LogComparison.all(in: answers)
        for member in members where !member.lags.isEmpty {
            let others = LossPlan.excerpt(of: member.lags.map(\.bestMember))
            let groups = LossPlan.excerpt(of: member.lags.map(\.group))
            notes.append("\(member.name) is behind \(others) in \(groups)")
        }
        let silent = answers.filter { $0.report?.groups == nil }.map(\.name)
        guard !silent.isEmpty else { return }
        notes.append(
            "the logs of \(LossPlan.excerpt(of: silent)) were not compared; "
                + "see docs/operations/recovery.md#lost-quorum"
        )
    }

    func cells(of id: UInt64) -> [String] {
        guard let member = members.first(where: { $0.id == id }) else { return ["-", "-", "-"] }
        return ["\(member.entries)", "\(member.lags.count)", "\(member.entriesBehind)"]
    }

    func fields(of id: UInt64) -> [OutputValue.Field] {
        let member = members.first { $0.id == id }
        let lags = member?.lags.map { lag -> OutputValue in
            [
                "group": .text(lag.group), "best_member": .text(lag.bestMember),
                "entries": .integer(lag.entries),
            ]
        }
        return [
            OutputValue.Field(name: "log_entries", value: .integer(member?.entries)),
            OutputValue.Field(name: "entries_behind", value: .integer(member?.entriesBehind)),
            OutputValue.Field(name: "groups_behind", value: lags.map { .list($0) } ?? .null),
        ]
    }
}
