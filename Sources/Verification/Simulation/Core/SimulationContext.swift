internal import MartletCheckers
internal import MartletModel

/// The state that all components of a run share: virtual time, the event queue and the trace.
final class SimulationContext {
    /// The work of one event.
    ///
    /// It throws only `Violation`.
    typealias Action = () throws -> Void

    enum Phase {
        /// Faults are injected while clients work.
        case faulty
        /// All faults have ended, and clients continue until each has succeeded.
        case healing
        /// Clients have stopped, and replicas must converge.
        case quiet
        case finished
    }

    private struct Event {
        /// The node that must not be paused for the action to run.
        let node: SimulatedNode?
        let action: Action
    }

    let options: SimulationOptions
    let wakeUps = WakeUps()
    let storeRequests = StoreRequests()
    var phase = Phase.faulty
    /// Nil while work takes no time.
    var costs: WorkCosts?
    /// Decides which faults happen, and when.
    var faultRandom: SeededGenerator
    /// Decides how long turns, mailboxes and disks take.
    var delayRandom: SeededGenerator
    /// Virtual nanoseconds since the start of the run.
    private(set) var now: UInt64 = 0
    private(set) var trace: Trace
    /// The first violation, which ends the run.
    private(set) var violation: Violation?
    /// Runs the async code of clients and operators, which never crash and have a true clock.
    private(set) lazy var tasks = makeScheduler(on: nil)
    private var schedulers: [TaskScheduler] = []
    private var queue = EventQueue<Event>()
    private var markCounts = [Int](repeating: 0, count: CoverageProbe.allCases.count)

    init(_ options: SimulationOptions, narrate: ((String) -> Void)?) {
        self.options = options
        trace = Trace(
            narrate: narrate.map { narrate in { narrate(options.abbreviatingIDs(in: $0)) } }
        )
        faultRandom = SeededGenerator(seed: options.seed, subsystem: "faults")
        delayRandom = SeededGenerator(seed: options.seed, subsystem: "delays")
    }

    /// The time of day, which begins after the timestamp that all simulated records have.
    var wallMilliseconds: Int64 { 1_000_000 + Int64(now / 1_000_000) }

    func makeScheduler(on node: SimulatedNode?) -> TaskScheduler {
        let scheduler = TaskScheduler(self, on: node, number: schedulers.count)
        schedulers.append(scheduler)
        return scheduler
    }

    /// Frees the tasks of all processes, crashed or not; what they do meanwhile is not judged.
    func unwindTasks() {
        let verdict = violation
        let leaked = schedulers.reduce(0) { $0 + $1.unwind() }
        violation = verdict
        guard leaked > 0 else { return }
        verify { throw Violation(.orderlyStop, "\(leaked) tasks do not end when cancelled") }
    }

    /// Schedules an action.
    ///
    /// If `node` is paused at that time, the action waits until it resumes.
    func schedule(at time: UInt64, on node: SimulatedNode? = nil, _ action: @escaping Action) {
        precondition(time >= now, "virtual time never goes back")
        queue.schedule(Event(node: node, action: action), at: time)
    }

    /// Runs events until the run is finished or an invariant is violated.
    func run(afterEachEvent: () -> Void) {
        while phase != .finished, violation == nil, let (time, event) = queue.next() {
            now = time
            trace.count(at: time)
            if let node = event.node, node.pausedUntil > now {
                // A process that resumes may see its inputs in any order.
                let delay = node.resumesInOrder ? 0 : delayRandom.below(1_000_000)
                queue.schedule(event, at: node.pausedUntil + UInt64(delay))
            } else {
                if !options.features.isEmpty, let tasks = event.node?.process?.tasks {
                    tasks.enter { verify(event.action) }
                } else {
                    verify(event.action)
                }
                afterEachEvent()
            }
        }
    }

    /// Drops the remaining events, which retain the components.
    func discardEvents() { queue = EventQueue() }

    /// Runs a check and records its violation, for callers that cannot throw.
    func verify(_ check: Action) {
        do {
            try check()
        } catch {
            guard violation == nil else { return }
            violation = error as? Violation ?? Violation(.orderlyStop, "\(error)")
            violation = violation.map {
                Violation($0.invariant, options.abbreviatingIDs(in: $0.message))
            }
            trace.tell(now, "VIOLATION \(error)")
        }
    }

    /// Adds a value to the trace's hash.
    func mix(_ number: some BinaryInteger) { trace.mix(UInt64(truncatingIfNeeded: number)) }

    func mix(_ bytes: ByteSlice) { trace.mix(bytes) }

    func mark(_ mark: CoverageProbe, _ times: Int) { markCounts[mark.rawValue] += times }

    /// How often each coverage probe was reached.
    var marks: [(mark: CoverageProbe, count: Int)] {
        zip(CoverageProbe.allCases, markCounts).map { ($0, $1) }
    }
}

/// A part of the simulator, with shorthands for the shared context.
protocol SimulationComponent: AnyObject {
    var context: SimulationContext { get }
}

extension SimulationComponent {
    var now: UInt64 { context.now }
    var options: SimulationOptions { _read { yield context.options } }
    /// Whether faults are still being injected.
    var isFaulty: Bool { context.phase == .faulty }
    /// Whether clients still send new requests.
    var clientsAreActive: Bool { context.phase == .faulty || context.phase == .healing }

    var faultRandom: SeededGenerator {
        get { context.faultRandom }
        _modify { yield &context.faultRandom }
    }

    func schedule(
        after delay: UInt64,
        on node: SimulatedNode? = nil,
        _ action: @escaping SimulationContext.Action
    ) {
        context.schedule(at: context.now + delay, on: node, action)
    }

    /// Counts that a coverage probe was reached.
    func mark(_ mark: CoverageProbe, _ times: Int = 1) { context.mark(mark, times) }

    /// Prints a line in verbose runs; the line is not evaluated otherwise.
    func log(_ line: @autoclosure () -> String) { context.trace.tell(context.now, line()) }
}
