import MartletFuzzTargets
import MartletLiveFuzzTargets

// The program Fuzz: one target in libFuzzer's hands.
//
//     Fuzz --list    the names of all targets
//     Fuzz hpack [libFuzzer's flags] [corpus folders and files]
//
// `make fuzz` runs them all. Only builds with MARTLET_FUZZ have it; see Tools/fuzz.

switch CommandLine.arguments.dropFirst().first {
case "--list":
    for target in FuzzTarget.all { print(target.name) }
    for target in LiveTargets.all { print(target.name) }
case let name:
    if let target = FuzzTarget.named(name ?? "") {
        Fuzzer(target).run()
    } else if let target = LiveTargets.named(name ?? "") {
        Fuzzer(live: target).run()
    } else {
        print("usage: Fuzz --list | TARGET [libFuzzer's flags] [corpus]")
    }
}
