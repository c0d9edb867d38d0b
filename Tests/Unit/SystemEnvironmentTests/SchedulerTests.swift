import Glibc
import MartletSystemEnvironment
import Synchronization
import Testing

@Suite struct SchedulerTests {
    @Test func whoHastensStaysAsNice() {
        let niceness = Atomic<Int32>(0)
        let thread = IOThread(name: "test") { 0 }
        thread.submit { _ in
            let kind = __priority_which_t(PRIO_PROCESS.rawValue)
            setpriority(kind, 0, 15)
            Scheduler.hasten()
            niceness.store(getpriority(kind, 0), ordering: .relaxed)
        }
        thread.stop()
        let found = niceness.load(ordering: .relaxed)
        #expect(found == 15)
    }
}
