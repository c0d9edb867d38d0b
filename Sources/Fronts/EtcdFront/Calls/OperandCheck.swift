internal import MartletGroups
internal import MartletKeyspace
internal import MartletKeyspaceModel
internal import MartletModel

/// Reads the evicted values that a write compares or keeps, before the write is proposed.
///
/// A committed command waits for its values, so one that needs a lost value would stall the whole log.
/// The check also brings the values into the cache for the apply.
struct OperandCheck: Sendable {
    private let command: KeyspaceCommand
    private let login: Login
    private let keyspace: Keyspace

    /// Nil if the command's outcome needs no evicted value.
    init?(_ command: KeyspaceCommand, by login: Login, in machine: KeyspaceMachine?) {
        guard let machine, command.dependsOnValues else { return nil }
        let isResident = machine.inspect {
            $0.evictedByteCount == 0
                || $0.isQuick(command, returnsValues: false, keysMax: Limits.keysReadOnLoopMax)
        }
        guard !isResident else { return nil }
        self.command = command
        self.login = login
        keyspace = machine.readable()
    }

    /// Applies the command to a copy and discards the outcome; it blocks.
    func run() -> Result<Void, GRPCStatus> {
        do throws(ValueError) {
            _ = try keyspace.applying(command, at: keyspace.time, by: login, returnsValues: false)
            return .success(())
        } catch {
            return .failure(ErrorMapping.status(of: KeyspaceError.value(error)))
        }
    }
}

extension KeyspaceCommand {
    fileprivate var dependsOnValues: Bool {
        switch self {
        case .put(let request): request.ignoreValue
        case .txn(let request), .mirrorTxn(let request): request.dependsOnValues
        default: false
        }
    }
}

extension TxnRequest {
    fileprivate var dependsOnValues: Bool {
        compare.contains { $0.target == .value } || success.contains(where: \.dependsOnValues)
            || failure.contains(where: \.dependsOnValues)
    }
}

extension RequestOp {
    fileprivate var dependsOnValues: Bool {
        switch request {
        case .requestPut(let put): put.ignoreValue
        case .requestTxn(let nested): nested.dependsOnValues
        case .requestRange, .requestDeleteRange, nil: false
        }
    }
}
