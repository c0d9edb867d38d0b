import FoundationEssentials
import Testing

@testable import MartletOperator

@Suite struct SchedulingTests {
    private let start = ContinuousClock.now

    @Test func aKeyRunsOnceAtATimeAndAgainIfItChangedMeanwhile() {
        var schedule = WorkSchedule<String>()
        schedule.add("a", at: start)
        schedule.add("a", at: start)
        #expect(schedule.take(4, now: start) == ["a"])
        schedule.add("a", at: start)
        #expect(schedule.take(4, now: start) == [])
        schedule.finish("a", .repeatAfter(.seconds(60)), now: start)
        #expect(schedule.take(4, now: start) == ["a"])
        schedule.finish("a", .done, now: start)
        #expect(schedule.take(4, now: start + .seconds(600)) == [])
    }

    @Test func failuresBackOffUpToALimitUntilASuccess() {
        var (schedule, now) = (WorkSchedule<String>(), start)
        for _ in 0..<100 {
            schedule.finish("a", .failed, now: now)
            #expect(schedule.take(1, now: now) == [])
            now += WorkSchedule<String>.retryDelayMax
            #expect(schedule.take(1, now: now) == ["a"])
        }
        schedule.finish("a", .done, now: now)
        schedule.finish("a", .failed, now: now)
        #expect(schedule.take(1, now: now + .seconds(1)) == ["a"])
    }

    @Test func aLeaseExpiresOnlyAfterItWasSeenUnchangedForItsDuration() {
        var observer = LeaseObserver()
        var lease = Lease.Spec(holderIdentity: "a", leaseDurationSeconds: 15, renewTime: "1970")
        func mayTake(at seconds: Int) -> Bool {
            observer.mayTake(lease, as: "b", now: start + .seconds(seconds))
        }
        #expect([mayTake(at: 0), mayTake(at: 14)] == [false, false])
        lease.renewTime = "1971"
        #expect([mayTake(at: 16), mayTake(at: 30), mayTake(at: 31)] == [false, false, true])
        lease.holderIdentity = ""
        #expect(mayTake(at: 32))
    }

    @Test func leaseTimesHaveSixFractionalDigits() {
        let time = LeaderElection.microTime(Date(timeIntervalSince1970: 86_400.0625))
        #expect(time == "1970-01-02T00:00:00.062500Z")
    }

    @Test func aConditionKeepsItsTransitionTimeUntilItsStatusChanges() {
        var conditions: [Condition] = []
        let times = [(false, 1.0), (false, 2), (true, 3)].map { isTrue, seconds in
            let now = Date(timeIntervalSince1970: seconds)
            conditions.set(
                "Ready",
                isTrue,
                reason: "\(seconds)",
                message: "",
                generation: 1,
                now: now
            )
            return conditions["Ready"]?.lastTransitionTime.timeIntervalSince1970
        }
        #expect(times == [1, 1, 3])
        #expect(conditions.count == 1)
    }
}
