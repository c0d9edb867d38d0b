internal import MartletController
internal import Synchronization

/// Counts a node's Kafka connections by client address.
final class AddressCounts: Sendable {
    /// A connection counts until this is released.
    final class Permit {
        private let counts: AddressCounts
        private let address: HostAddress

        fileprivate init(_ counts: AddressCounts, _ address: HostAddress) {
            self.counts = counts
            self.address = address
        }

        deinit { counts.release(address) }
    }

    private let open = Mutex<(total: Int, byAddress: [HostAddress: Int])>((0, [:]))

    /// Returns nil if the address, or all addresses together, have reached their limit.
    func admit(_ address: HostAddress, limit: Int, totalLimit: Int) -> Permit? {
        let isAdmitted = open.withLock {
            guard $0.total < totalLimit, $0.byAddress[address, default: 0] < limit else {
                return false
            }
            $0.total += 1
            $0.byAddress[address, default: 0] += 1
            return true
        }
        return isAdmitted ? Permit(self, address) : nil
    }

    private func release(_ address: HostAddress) {
        open.withLock {
            let rest = $0.byAddress[address, default: 0] - 1
            $0.total -= 1
            $0.byAddress[address] = rest > 0 ? rest : nil
        }
    }
}
