import MartletController
import MartletEnvironment
import MartletModel
import MartletNodeRuntime
import Synchronization
import Testing

struct LoginServiceTests {
    /// Fails if it is given a second job while one waits.
    private final class SingleWorker: Workers {
        let job = Mutex<(@Sendable () -> Void)?>(nil)
        let order = Mutex("")

        func submit(_ standing: JobAdmission, _ new: @escaping @Sendable () -> Void) -> WorkTicket?
        {
            job.withLock {
                precondition($0 == nil, "hashes must not fill the workers")
                $0 = new
            }
            return WorkTicket(number: 1)
        }

        func cancel(_ ticket: WorkTicket) {}
    }

    @Test func addressesAndTenantsTakeTurnsAtHashing() {
        let (queue, worker) = (HashingQueue(), SingleWorker())
        queue.attach(worker)
        func submit(_ mark: String, _ host: String, _ tenant: UInt32) -> Bool {
            queue.submit(from: host, in: TenantID(tenant)) { worker.order.withLock { $0 += mark } }
        }
        let accepted = (0..<2_000).count { _ in submit(".", "a", 1) }
        _ = (submit("T", "a", 2), submit("H", "b", 1))
        while let job = worker.job.withLock({ $0.take() }) { job() }
        let order = worker.order.withLock { $0 }
        #expect(accepted == HashingQueue.jobsOfClientMax && order.count == accepted + 2)
        #expect(order.hasPrefix(".HT."))
    }

    @Test func aUsersLogoutsAreBoundedAndNoneIsForgottenEarly() {
        var controller = Controller()
        let sessions = (1...301).map { CredentialID(.session, expiresAt: Int64($0), digest: "d") }
        func logOut(_ id: CredentialID, at time: Int64) {
            _ = controller.apply(
                .tenancyChanged(
                    .accessChanged(.default, .revoked(Revocation(id, at: time, loggingOut: "ann")))
                )
            )
        }
        for id in sessions.dropLast() { logOut(id, at: 0) }
        let tenancy = controller.image.tenancy
        #expect(tenancy.defaultTenant.access.revocations.count == 100)
        #expect(
            sessions.filter { !tenancy.revokes($0, of: Identity(user: "ann")) } == [sessions[300]]
        )
        #expect(!tenancy.revokes(sessions[0], of: Identity(user: "bob")))
        logOut(sessions[300], at: 100_000_000)
        #expect(controller.image.tenancy.defaultTenant.access.revocations.count == 1)
    }

    @Test func rangesMatchByTheirPrefix() throws {
        let cases: [(String, String, Bool?)] = [
            ("10.0.0.0/9", "10.127.0.1", true), ("10.0.0.0/9", "10.128.0.1", false),
            ("0.0.0.0/0", "::ffff:1.2.3.4", true), ("0.0.0.0/0", "::1", false),
            ("::ffff:10.0.0.0/104", "10.1.2.3", true), ("2001:db8::/32", "2001:db8::7", true),
            ("10.0.0.1/8", "::1", nil), ("10.0.0.0/33", "::1", nil), ("10.0.0.0/", "::1", nil),
            ("", "::1", nil),
        ]
        for (range, host, expected) in cases {
            #expect(
                HostAddress(host).flatMap { HostRange(range)?.contains($0) } == expected,
                "\(range) \(host)"
            )
        }
    }
}
