/// Tells running tasks apart; a new task may get the ID of one that has ended.
struct TaskID: Hashable, Sendable {
    let number: Int

    static var current: TaskID { TaskID(number: withUnsafeCurrentTask { $0?.hashValue ?? 0 }) }
}

/// Keeps the first failure of each task's background work until that task asks for it.
///
/// A reused `TaskID` can give a task the failure of one that has ended, but never hides its own.
struct TaskFailures: Sendable {
    static let tasksMax = 100_000

    /// `reportedTo` is the first other task that was told.
    private var failures: [TaskID: (error: MartletError, reportedTo: TaskID?)] = [:]

    /// A failure beyond `tasksMax`, which could be any task's from then on.
    private var overflow: MartletError?

    mutating func add(_ error: MartletError, for tasks: some Sequence<TaskID>) {
        for task in tasks {
            if failures[task] != nil || failures.count < Self.tasksMax {
                failures[task] = (failures[task]?.error ?? error, nil)
            } else if overflow == nil {
                overflow = error
                overflow?.message +=
                    "; over \(Self.tasksMax) tasks have unreported failures: make a new producer or consumer"
            }
        }
    }

    mutating func take(for task: TaskID) -> MartletError? {
        failures.removeValue(forKey: task)?.error ?? overflow
    }

    /// Notes that a task has been told of the new failures of others.
    mutating func markReported(to task: TaskID) {
        failures = failures.mapValues { ($0.error, $0.reportedTo ?? task) }
    }

    /// A failure that was reported neither to its own task nor to this one.
    func failure(unknownTo task: TaskID) -> MartletError? {
        failures.values.first { $0.reportedTo != task }?.error
    }
}
