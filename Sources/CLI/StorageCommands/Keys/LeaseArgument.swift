import ArgumentParser
import MartletCLISupport
import MartletClientCore
import MartletEtcdWire
import MartletModel

/// A lease ID: hexadecimal if it has a letter or `0x`, and otherwise decimal.
///
/// etcdctl prints 16 hexadecimal digits, which may happen to have no letter. Such an ID is decimal if
/// that lease exists, and otherwise hexadecimal.
enum LeaseArgument: ExpressibleByArgument, Equatable {
    case exact(Int64)
    case ambiguous(decimal: Int64, hexadecimal: Int64)

    init?(argument: String) {
        let hasPrefix = argument.lowercased().hasPrefix("0x")
        let hexadecimal = Int64(argument.dropFirst(hasPrefix ? 2 : 0), radix: 16)
        switch (Int64(argument), hexadecimal) {
        case (let decimal?, let hexadecimal?) where argument.count == 16 && decimal != hexadecimal:
            self = .ambiguous(decimal: decimal, hexadecimal: hexadecimal)
        case (let id?, _): self = .exact(id)
        // Digits that overflow as a decimal number would overflow as a hexadecimal one too.
        case (nil, let id?): self = .exact(id)
        case (nil, nil): return nil
        }
    }

    /// Formats an ID as etcdctl does.
    static func text(_ id: Int64) -> String {
        id < 0 ? "-" + TerminalText.hex(id.magnitude, digits: 15) : TerminalText.hex(id, digits: 16)
    }

    func resolve(with client: EtcdClient) async throws(ClientError) -> Int64 {
        switch self {
        case .exact(let id): return id
        case .ambiguous(let decimal, let hexadecimal):
            guard try await client.hasLease(decimal) else { return hexadecimal }
            if try await client.hasLease(hexadecimal) {
                Output.warn(
                    "--lease matches two leases; using decimal \(decimal). "
                        + "For the other, write 0x\(Self.text(hexadecimal))"
                )
            }
            return decimal
        }
    }
}

extension EtcdClient {
    fileprivate func hasLease(_ id: Int64) async throws(ClientError) -> Bool {
        let response: LeaseTimeToLiveResponse = try await call(
            .leaseTimeToLive,
            LeaseTimeToLiveRequest(id: id)
        )
        return response.grantedTTL > 0
    }
}
