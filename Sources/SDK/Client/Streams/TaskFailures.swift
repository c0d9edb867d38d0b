/// The runtime's number for a task: unique, and higher than those of all tasks created before it.
struct TaskID: Hashable, Sendable {
    let number: Int

    /// Zero outside a task.
    static var current: TaskID {
        let job = withUnsafeCurrentTask { $0.map { unsafeBitCast($0, to: UnownedJob.self) } }
        return TaskID(number: job.map { Int(taskNumber($0)) } ?? 0)
    }
}

/// Part of the stable runtime ABI, in which a task is a job; the public API only prints this number.
@_silgen_name("swift_task_getJobTaskId")
private func taskNumber(_ job: UnownedJob) -> UInt64

/// Keeps the first failure of each task's background work until that task asks for it.
///
/// Until then it is also reported once to each older task, any of which may have started the failed
/// one. Later tasks are not affected, so a failure that nobody takes does not fail them forever.
struct TaskFailures: Sendable {
    static let tasksMax = 100_000

    /// `sequence` is the value of `count` after the task's latest failure.
    private var failures: [TaskID: (error: MartletError, sequence: Int)] = [:]
    private var count = 0
    private var newestTask = 0

    /// The `count` at each task's last report; forgetting one only repeats that report.
    private var reported: [TaskID: Int] = [:]

    /// A failure beyond `tasksMax`, which could be any task's from then on.
    private var overflow: MartletError?

    mutating func add(_ error: MartletError, for tasks: some Sequence<TaskID>) {
        count += 1
        for task in tasks {
            if failures[task] != nil || failures.count < Self.tasksMax {
                failures[task] = (failures[task]?.error ?? error, count)
                newestTask = max(newestTask, task.number)
            } else if overflow == nil {
                overflow = error
                overflow?.message +=
                    "; over \(Self.tasksMax) tasks have unreported failures: make a new producer or consumer"
            }
        }
    }

    /// The task's own failure, or else that of a task that it may have started.
    mutating func take(for task: TaskID) -> MartletError? {
        let own = failures.removeValue(forKey: task)?.error
        guard task.number < newestTask, let other = failure(unknownTo: task, after: task.number)
        else { return own ?? overflow }
        markReported(to: task)
        return own ?? other
    }

    /// Notes that a task has been told of the failures of others.
    mutating func markReported(to task: TaskID) {
        if reported.count >= Self.tasksMax { reported = [:] }
        reported[task] = count
    }

    /// A failure that was reported neither to its own task, whose number is `after` this, nor to `task`.
    func failure(unknownTo task: TaskID, after number: Int = -1) -> MartletError? {
        let known = reported[task] ?? 0
        guard known < count else { return nil }
        return failures.first { $0.key.number > number && $0.value.sequence > known }?.value.error
    }
}
