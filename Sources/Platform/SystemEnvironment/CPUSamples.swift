internal import Glibc
internal import MartletCPosix
internal import MartletEnvironment
internal import MartletHost
internal import Synchronization

/// The call stacks on which this process's threads spent their CPU time; CPosix's `profile.c` takes them.
public struct CPUSamples: Sendable {
    public enum Failure: Error, Equatable {
        case busy
        case cancelled
        case system(String)
    }

    private struct Stack: Hashable {
        let thread: String
        var addresses: [UInt]
    }

    public static let periodNanoseconds = 10_000_000

    /// How often samples are collected and new threads found; the slots last that long for 400 busy threads.
    private static let collectionInterval = Duration.milliseconds(50)

    /// Further stacks keep only their innermost frame, and beyond twice as many they are lost.
    private static let stacksMax = 16_384
    private static let isRecording = Atomic(false)

    /// The sampling periods for which there was no room.
    public private(set) var lostCount = 0
    private var counts: [Stack: Int] = [:]

    /// Samples all threads for `duration`; a process records one profile at a time.
    public static func record(for duration: Duration) async throws(Failure) -> CPUSamples {
        guard !isRecording.exchange(true, ordering: .acquiring) else { throw .busy }
        var timers: [Int32: Int32] = [:]
        defer {
            for timer in timers.values { martlet_stop_sampling(timer) }
            isRecording.store(false, ordering: .releasing)
        }
        // Drops the last signals of the previous profile.
        var samples = CPUSamples()
        samples.collect()
        samples = CPUSamples()
        let deadline = Runtime.now + duration
        while Runtime.now < deadline {
            try update(&timers)
            guard (try? await Runtime.sleep(for: collectionInterval)) != nil else {
                throw .cancelled
            }
            samples.collect()
        }
        return samples
    }

    /// Each stack's frames, innermost first, as `martlet_describe_frame` writes them.
    public var stacks: [(thread: String, frames: [String], count: Int)] {
        var names: [UInt: String] = [:]
        var text = [UInt8](repeating: 0, count: 256)
        for address in Set(counts.keys.lazy.flatMap(\.addresses))
        where martlet_describe_frame(address, &text, text.count) {
            names[address] = String(nullTerminated: text)
        }
        return counts.map { stack, count in
            let callers = stack.addresses.dropFirst().compactMap { names[$0] }
            return (stack.thread, [names[stack.addresses[0]] ?? "unknown"] + callers, count)
        }
    }

    /// Gives each thread a timer, and deletes those of threads that have ended.
    private static func update(_ timers: inout [Int32: Int32]) throws(Failure) {
        let threads: Set<Int32>
        do throws(FileError) {
            threads = Set(try FileSystem.list("/proc/self/task").compactMap { Int32($0) })
        } catch {
            throw .system("\(error)")
        }
        for (thread, timer) in timers where !threads.contains(thread) {
            martlet_stop_sampling(timer)
            timers[thread] = nil
        }
        for thread in threads where timers[thread] == nil {
            // A random phase gives a thread that runs for less than a period its share of samples.
            let first = Runtime.random(in: 1...periodNanoseconds)
            let timer = martlet_start_sampling(thread, first, periodNanoseconds)
            if timer >= 0 {
                timers[thread] = timer
            } else if case let code = errno, code != EINVAL {
                throw .system("cannot create a timer: \(String(cString: strerror(code)))")
            }
        }
    }

    private mutating func collect() {
        var frames = [UInt](repeating: 0, count: Int(MARTLET_SAMPLE_FRAMES))
        var thread = [UInt8](repeating: 0, count: Int(MARTLET_THREAD_NAME_BYTES))
        var frameCount: Int32 = 0
        for slot in 0..<MARTLET_SAMPLE_SLOTS {
            let count = Int(martlet_take_sample(slot, &frames, &frameCount, &thread))
            guard count > 0 else { continue }
            var stack = Stack(
                thread: String(nullTerminated: thread),
                addresses: Array(frames.prefix(Int(frameCount)))
            )
            if counts.count >= Self.stacksMax, counts[stack] == nil {
                stack.addresses = [frames[0]]
            }
            if counts.count >= 2 * Self.stacksMax, counts[stack] == nil {
                lostCount += count
            } else {
                counts[stack, default: 0] += count
            }
        }
        lostCount += Int(martlet_take_lost_samples())
    }
}

extension String {
    init(nullTerminated bytes: [UInt8]) {
        self.init(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
    }
}
