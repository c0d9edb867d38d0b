import MartletController
import Testing

struct JobRightsTests {
    @Test(arguments: [Identity.backup(in: TenantID(3)), .maintenance(in: .default), .replacement])
    func aPeerDerivesTheRightsFromTheNameButALoginDoesNot(_ job: Identity) {
        #expect(job.isJob && Identity.job(named: job.user, in: job.tenant) == job)
        let user = Identity(tenant: job.tenant, user: job.user)
        #expect(!user.isJob && user != job)
    }

    @Test func eachJobHasOnlyWhatItNeeds() {
        let (backup, services) = (Identity.backup(in: .default), Identity.maintenance(in: .default))
        #expect(services.has([.fullAccess, .unmetered]) && !services.has(.restore))
        #expect(backup.has([.snapshot, .restore]) && !backup.has(.replace))
        #expect(Identity.replacement.has([.restore, .replace]))
    }
}
