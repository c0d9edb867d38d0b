import MartletFuzzTargets
import MartletLiveFuzzTargets
import MartletModel

/// libFuzzer's main function, but for the name.
@_extern(c, "LLVMFuzzerRunDriver")
private func runDriver(
    _ count: UnsafeMutablePointer<CInt>,
    _ arguments: UnsafeMutablePointer<UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>>,
    _ attack: @convention(c) (UnsafePointer<UInt8>?, Int) -> CInt
) -> CInt

/// Hands a target to libFuzzer.
struct Fuzzer {
    /// For libFuzzer, whose function has no context.
    nonisolated(unsafe) private static var attack: ((ByteSlice) -> Void)?
    private static let heap = HookedHeap()

    init(_ target: FuzzTarget) {
        Self.attack = { input in
            if let fault = target.run(input, heap: Self.heap).first { fatalError(fault) }
        }
        // Tables that are made at their first use are no input's fault.
        for sample in target.samples() { _ = target.run(sample) }
    }

    init(live target: any LiveTarget) {
        Self.attack = { target.runBlocking($0.array) }
    }

    /// Ends the process when libFuzzer's flags say so, or at the first fault.
    func run() {
        Self.heap.install()
        var arguments = CommandLine.unsafeArgv
        // The target's name is ours.
        arguments[1] = arguments[0]
        arguments += 1
        var count = CommandLine.argc - 1
        _ = runDriver(&count, &arguments) { bytes, count in
            let input = ByteSlice(
                copying: UnsafeRawBufferPointer(start: UnsafeRawPointer(bytes), count: count)
            )
            Fuzzer.attack?(input)
            return 0
        }
    }
}
