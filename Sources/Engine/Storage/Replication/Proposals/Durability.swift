/// When whoever proposed a command hears what became of it.
public enum Durability: Sendable {
    /// Once a majority has it on disk: no crash takes it away.
    case synced

    /// Once a majority has it in memory, and so some milliseconds earlier.
    ///
    /// It is on its way to the disks, and lost if all who have it lose it before, or all but such as
    /// are then away from the rest. Nobody reads it before a majority has it on disk.
    case replicated
}
