/// An error reply about a script; where Redis 7.2 has the same error, the text is the same.
public struct ScriptError: Error, Sendable, Equatable {
    /// A code such as `ERR`, and then the message.
    public let text: String

    /// Whether the script has run out of time or memory.
    let isLimit: Bool

    init(_ text: String, isLimit: Bool = false) {
        self.text = text
        self.isLimit = isLimit
    }

    public static let noScript = ScriptError("NOSCRIPT No matching script. Please use EVAL.")
    public static let notBusy = ScriptError("NOTBUSY No scripts in execution right now.")
    public static let unknownCommand = ScriptError("ERR Unknown command called from script")
    public static let arity = ScriptError(
        "ERR Wrong number of args calling command from script"
    )
    public static let notAllowed = ScriptError("ERR This Redis command is not allowed from script")
    public static let writeInReadOnly = ScriptError(
        "ERR Write commands are not allowed from read-only scripts."
    )
    public static let declaresWrites = ScriptError(
        "ERR Can not execute a script with write flag using *_ro command."
    )

    static let tooLarge = ScriptError(
        "ERR a script has at most \(Script.bytesMax) bytes: pass data as arguments"
    )
    static let outOfTime = ScriptError(
        "ERR the script exceeded the limit of \(ScriptBudget.milliseconds) ms of CPU time: do less in one call or transaction",
        isLimit: true
    )

    static func outOfMemory(_ bytesMax: Int) -> ScriptError {
        ScriptError(
            "ERR the script exceeded the limit of \(bytesMax >> 20) MiB of memory: handle less data in one call",
            isLimit: true
        )
    }
}
