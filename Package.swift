// swift-tools-version: 6.2
import Foundation
import PackageDescription

/// The modules, from the bottom up; Sources/README.md says what each does.
let modules: [Module] = [
    Module("Base/CChecksum"),
    Module("Base/Model", uses: ["CChecksum"], tests: Tests(uses: ["Checkers"])),
    Module(
        "Base/Cryptography",
        uses: ["Model"],
        products: ["Crypto", "CryptoExtras"],
        tests: Tests()
    ),
    Module("Base/Environment", uses: ["Model"]),

    Module("Core/Controller", uses: ["Cryptography"], tests: Tests()),
    Module(
        "Core/Keyspace",
        uses: ["Model"],
        products: ["DequeModule"],
        tests: Tests(uses: ["Checkers", "Formats"])
    ),
    Module(
        "Core/RaftCore",
        uses: ["Model"],
        products: ["DequeModule"],
        tests: Tests(uses: ["Checkers"])
    ),
    Module(
        "Core/Streams",
        uses: ["Cryptography"],
        products: ["HeapModule"],
        tests: Tests(uses: ["Checkers"])
    ),

    Module(
        "Wire/CCodecs",
        libraries: [
            SystemLibrary(pkgConfig: "liblz4", apt: ["liblz4-dev"], brew: ["lz4"]),
            SystemLibrary(pkgConfig: "libzstd", apt: ["libzstd-dev"], brew: ["zstd"]),
            SystemLibrary(pkgConfig: "snappy", apt: ["libsnappy-dev"], brew: ["snappy"]),
            SystemLibrary(pkgConfig: "zlib", apt: ["zlib1g-dev"]),
        ]
    ),
    Module(
        "Wire/CServerLibraries",
        libraries: [
            SystemLibrary(pkgConfig: "expat", apt: ["libexpat1-dev"]),
            SystemLibrary(pkgConfig: "lua5.1", apt: ["liblua5.1-0-dev"]),
            SystemLibrary(pkgConfig: "yaml-0.1", apt: ["libyaml-dev"]),
        ]
    ),
    Module(
        "Wire/EtcdWire",
        uses: ["Model"],
        tests: Tests(
            uses: ["Checkers"],
            products: ["NIOCore", "NIOEmbedded", "NIOHPACK", "NIOHTTP2"]
        )
    ),
    Module("Wire/KafkaWire", uses: ["Cryptography"], tests: Tests(uses: ["Checkers"])),
    Module("Wire/PeerWire", uses: ["RaftCore"], tests: Tests(uses: ["Checkers"])),
    Module("Wire/Compression", uses: ["CCodecs", "Model"], tests: Tests(uses: ["Streams"])),
    Module(
        "Wire/Formats",
        uses: ["CServerLibraries", "Cryptography", "EtcdWire", "Keyspace"],
        tests: Tests()
    ),

    Module("Platform/CCrash"),
    Module("Platform/CPosix"),
    Module(
        "Platform/Host",
        uses: ["Model"],
        products: ["NIOCore", "NIOPosix", "NIOSSL"],
        tests: Tests()
    ),
    Module(
        "Platform/PKI",
        uses: ["Host"],
        products: ["Crypto", "CryptoExtras", "NIOSSL", "SwiftASN1", "X509"]
    ),
    Module(
        "Platform/Remote",
        uses: ["CServerLibraries", "Cryptography", "Environment", "EtcdWire", "Host"],
        products: [
            "AsyncHTTPClient", "Crypto", "CryptoExtras", "NIOCore", "NIOHPACK", "NIOHTTP1",
            "NIOHTTP2", "NIOSSL",
        ],
        tests: Tests(products: ["NIOPosix"])
    ),
    Module(
        "Platform/SystemEnvironment",
        uses: ["CPosix", "Environment", "Host", "PeerWire"],
        products: ["DequeModule", "NIOCore", "NIOPosix", "NIOSSL"],
        tests: Tests()
    ),

    Module(
        "SDK/CQueryLibraries",
        libraries: [
            SystemLibrary(pkgConfig: "libpcre2-8", apt: ["libpcre2-dev"]),
            SystemLibrary(pkgConfig: "protobuf", apt: ["libprotobuf-dev", "libprotoc-dev"]),
            SystemLibrary(pkgConfig: "sqlite3", apt: ["libsqlite3-dev"]),
        ]
    ),
    Module(
        "SDK/Resilience",
        uses: ["Environment"],
        products: ["CoreMetrics", "Logging"],
        tests: Tests()
    ),
    Module("SDK/ServiceModel", uses: ["Model"], tests: Tests()),
    Module("SDK/CQueryShims", uses: ["CQueryLibraries"]),
    Module(
        "SDK/ClientCore",
        uses: ["EtcdWire", "Host", "KafkaWire", "Resilience"],
        products: ["DequeModule", "NIOCore", "NIOHTTP1", "NIOPosix", "NIOSSL"],
        tests: Tests(uses: ["Compression", "Streams"], products: ["NIOEmbedded"])
    ),
    Module(
        "SDK/Coordination",
        uses: ["ClientCore"],
        products: ["CoreMetrics", "Logging", "NIOSSL", "ServiceLifecycle", "Tracing"]
    ),
    Module("SDK/Schemas", uses: ["CQueryShims", "Model"], tests: Tests()),
    Module(
        "SDK/Client",
        uses: ["Compression", "Coordination", "ServiceModel"],
        products: [
            "CoreMetrics", "DequeModule", "Logging", "NIOCore", "NIOPosix", "ServiceLifecycle",
            "Tracing",
        ],
        tests: Tests(uses: ["Checkers", "Testing"], products: ["InMemoryTracing"])
    ),
    Module("SDK/Query", uses: ["Client", "Schemas"], products: ["NIOPosix"], tests: Tests()),

    Module(
        "Engine/Storage",
        uses: ["Compression", "Environment", "Keyspace", "PeerWire", "Streams"],
        products: ["Crypto", "DequeModule", "HeapModule"],
        tests: Tests(uses: ["Checkers", "SystemEnvironment"])
    ),
    Module(
        "Engine/Groups",
        uses: ["Controller", "Formats", "Storage"],
        products: ["DequeModule"],
        tests: Tests(uses: ["Checkers", "SystemEnvironment"])
    ),
    Module(
        "Engine/NodeRuntime",
        uses: ["Groups", "KafkaWire", "SystemEnvironment"],
        products: ["Crypto", "DequeModule", "HeapModule", "Logging", "NIOCore", "NIOSSL"],
        tests: Tests(uses: ["Checkers"], products: ["NIOEmbedded"])
    ),

    Module("NodeAPI/NodeSettings", uses: ["NodeRuntime"], tests: Tests()),
    Module(
        "NodeAPI/Resources",
        uses: ["ClientCore", "Controller"],
        tests: Tests(uses: ["Checkers", "Keyspace"])
    ),
    Module(
        "NodeAPI/Operations",
        uses: ["CQueryLibraries", "NodeRuntime", "Resources"],
        products: [
            "HTTPTypes", "Hummingbird", "HummingbirdCore", "Logging", "NIOCore", "NIOHTTP1",
            "NIOSSL",
        ],
        tests: Tests(products: ["NIOPosix"])
    ),
    Module(
        "NodeAPI/Monitoring",
        uses: ["Operations", "Remote"],
        products: ["DequeModule", "NIOHTTP1", "NIOSSL"],
        tests: Tests()
    ),

    Module(
        "Features/Backup",
        uses: ["Compression", "Formats", "Remote", "Resources", "Streams"],
        products: ["Crypto"],
        tests: Tests(uses: ["Checkers"])
    ),
    Module("Features/CLua", uses: ["CServerLibraries"]),
    Module(
        "Features/CacheStore",
        uses: ["CLua", "Controller", "Formats", "Storage"],
        products: ["Crypto"],
        tests: Tests()
    ),
    Module(
        "Features/Mirroring",
        uses: ["Backup", "Client", "SystemEnvironment"],
        products: ["NIOCore"],
        tests: Tests(uses: ["Checkers", "Groups"])
    ),
    Module(
        "Features/Services",
        uses: ["Backup", "CacheStore", "Operations", "PKI", "Schemas", "ServiceModel"],
        products: ["DequeModule", "HTTPTypes", "Hummingbird", "NIOCore", "NIOPosix"],
        tests: Tests()
    ),

    Module(
        "Fronts/CacheFront",
        uses: ["CacheStore", "Operations"],
        products: ["HTTPTypes", "Hummingbird"]
    ),
    Module(
        "Fronts/EtcdFront",
        uses: ["Operations"],
        products: ["DequeModule"],
        tests: Tests(uses: ["Checkers", "Node"], products: ["NIOCore", "NIOEmbedded"])
    ),
    Module(
        "Fronts/KafkaFront",
        uses: ["Operations"],
        products: ["DequeModule"],
        tests: Tests(uses: ["Checkers"])
    ),
    Module("Fronts/WebAssets"),
    Module(
        "Fronts/AdminAPI",
        uses: ["Monitoring", "Query", "Services", "WebAssets"],
        products: ["HTTPTypes", "Hummingbird", "NIOCore", "NIOSSL"],
        tests: Tests(uses: ["Checkers"])
    ),

    Module(
        "Server/Node",
        uses: ["AdminAPI", "CacheFront", "EtcdFront", "KafkaFront", "Mirroring", "NodeSettings"],
        products: [
            "HTTPTypes", "Hummingbird", "JWTKit", "NIOCore", "NIOHTTP1", "NIOPosix", "NIOSSL",
        ],
        tests: Tests()
    ),
    Module(
        "Server/Testing",
        uses: ["Node"],
        products: ["NIOSSL"],
        tests: Tests(products: ["Logging"])
    ),

    Module("Verification/Checkers", uses: ["Environment"], tests: Tests()),
    Module(
        "Verification/Simulation",
        uses: ["Checkers", "Node"],
        products: ["DequeModule", "HTTPTypes", "HeapModule", "Hummingbird", "NIOCore"],
        tests: Tests()
    ),

    Module(
        "Tooling/AdminClient",
        uses: ["Backup"],
        products: ["AsyncHTTPClient", "NIOCore", "NIOHTTP1", "NIOPosix", "NIOSSL"],
        tests: Tests()
    ),
    Module(
        "Tooling/Workloads",
        uses: ["Mirroring", "NodeSettings"],
        products: ["NIOCore", "NIOPosix"],
        tests: Tests(products: ["NIOEmbedded"])
    ),

    Module(
        "CLI/CLISupport",
        uses: ["AdminClient", "Mirroring", "PKI"],
        products: ["ArgumentParser", "NIOSSL"]
    ),
    Module(
        "CLI/ClusterCommands",
        uses: ["CLISupport", "Node"],
        products: ["ArgumentParser", "NIOCore", "NIOPosix", "NIOSSL"]
    ),
    Module(
        "CLI/ServerCommands",
        uses: ["CCrash", "CLISupport", "Node", "Workloads"],
        products: [
            "ArgumentParser", "AsyncHTTPClient", "NIOCore", "NIOHTTP1", "NIOPosix", "NIOSSL",
        ]
    ),
    Module(
        "CLI/ServiceCommands",
        uses: ["CLISupport", "NodeSettings", "Query", "Services"],
        products: ["ArgumentParser", "HTTPTypes", "Hummingbird", "NIOCore", "NIOPosix"]
    ),
    Module("CLI/StorageCommands", uses: ["CLISupport", "Node"], products: ["ArgumentParser"]),

    Module(
        "Programs/HistoryCheck",
        uses: ["Checkers", "EtcdWire", "Host"],
        products: ["ArgumentParser"],
        tests: Tests()
    ),
    Module(
        "Programs/Martlet",
        uses: ["ClusterCommands", "ServerCommands", "ServiceCommands", "StorageCommands"],
        products: ["ArgumentParser"],
        tests: Tests(uses: ["Operator", "TerraformProvider"], products: ["NIOHTTP1"])
    ),
    Module(
        "Programs/Operator",
        uses: ["AdminClient", "PKI"],
        products: [
            "ArgumentParser", "AsyncHTTPClient", "Crypto", "HTTPTypes", "Hummingbird", "Logging",
            "NIOCore", "NIOHTTP1", "NIOSSL",
        ],
        tests: Tests()
    ),
    Module("Programs/SDKBenchmark", uses: ["Client"], products: ["ArgumentParser"]),
    Module("Programs/Simulator", uses: ["Simulation"], products: ["ArgumentParser"]),
    Module(
        "Programs/TerraformProvider",
        uses: ["AdminClient", "PKI"],
        products: ["NIOCore", "NIOPosix", "NIOSSL"],
        tests: Tests()
    ),
]

/// The library products.
let sdk = ["Client", "Coordination", "Query", "Resilience", "Testing"]

/// The programs that users install.
let shipped = ["Martlet", "Operator", "TerraformProvider"]

/// The modules that a release build does not optimize, because they are off the data path (docs/design/building.md).
let unoptimized: Set = [
    "NodeSettings", "Operator", "PKI", "ServerCommands", "Simulator", "TerraformProvider",
    "Testing",
]

/// The files and folders that are not compiled, by the folder of their target.
let excluded: [String: [String]] = [
    "Sources/Fronts/AdminAPI": ["openapi.yaml"],
    "Sources/Fronts/WebAssets": ["console"],
    "Tests/Unit/CompressionTests": ["Vectors"],
    "Tests/Unit/KafkaWireTests": ["Vectors"],
    "Tests/Unit/RemoteTests": ["CloudStorage/Vectors"],
]

let packages: [ExternalPackage] = [
    // The CLI reads its experimental JSON help, which a minor release may change.
    .init("apple/swift-argument-parser", "1.8.2", ["ArgumentParser"]),
    .init("apple/swift-asn1.git", "1.7.4", ["SwiftASN1"]),
    .init("apple/swift-certificates", "1.21.1", ["X509"]),
    .init("apple/swift-collections", "1.6.0", ["DequeModule", "HeapModule"]),
    .init("apple/swift-crypto", "4.5.2", ["Crypto", "CryptoExtras"]),
    .init("apple/swift-distributed-tracing.git", "1.7.3", ["InMemoryTracing", "Tracing"]),
    .init("apple/swift-http-types", "1.8.0", ["HTTPTypes"], traits: []),
    .init("apple/swift-log", "1.16.2", ["Logging"]),
    .init("apple/swift-metrics.git", "2.13.0", ["CoreMetrics"]),
    .init("apple/swift-nio", "2.101.2", ["NIOCore", "NIOEmbedded", "NIOHTTP1", "NIOPosix"]),
    .init("apple/swift-nio-http2", "1.46.0", ["NIOHPACK", "NIOHTTP2"]),
    .init("apple/swift-nio-ssl", "2.37.6", ["NIOSSL"]),
    .init(
        "hummingbird-project/hummingbird",
        "2.28.1",
        ["Hummingbird", "HummingbirdCore"],
        traits: []
    ),
    .init("swift-server/async-http-client", "1.37.0", ["AsyncHTTPClient"], traits: []),
    .init("swift-server/swift-service-lifecycle.git", "2.13.0", ["ServiceLifecycle"]),
    .init("vapor/jwt-kit", "5.7.1", ["JWTKit"]),
]

/// The packages that those need, by the name of one of their products.
let indirectPackages: [String: ExternalPackage] = [
    "Algorithms": .init("apple/swift-algorithms.git", "1.2.1"),
    "AsyncAlgorithms": .init("apple/swift-async-algorithms.git", "1.1.4"),
    "Atomics": .init("apple/swift-atomics.git", "1.3.0"),
    "Configuration": .init("apple/swift-configuration.git", "1.4.0", traits: []),
    "NIOExtras": .init("apple/swift-nio-extras.git", "1.35.2"),
    "NIOTransportServices": .init("apple/swift-nio-transport-services.git", "1.28.0"),
    "RealModule": .init("apple/swift-numerics.git", "1.1.1"),
    "ServiceContextModule": .init("apple/swift-service-context.git", "1.5.1"),
    "RawStructuredFieldValues": .init("apple/swift-http-structured-headers.git", "1.7.0"),
    "SystemPackage": .init("apple/swift-system.git", "1.8.1"),
]

/// The target in Sources/LAYER/NAME; Tests/Tidy checks every `import` against it and against the layers.
struct Module {
    let path: String

    /// The nearest modules that it builds on; it may also import what those use.
    let uses: [String]

    /// All products of other packages that it imports.
    let products: [String]

    /// If there are any, the module consists of their headers.
    let libraries: [SystemLibrary]
    let tests: Tests?

    init(
        _ path: String,
        uses: [String] = [],
        products: [String] = [],
        libraries: [SystemLibrary] = [],
        tests: Tests? = nil
    ) {
        (self.path, self.uses, self.products) = (path, uses, products)
        (self.libraries, self.tests) = (libraries, tests)
    }

    var name: String { String(path.drop { $0 != "/" }.dropFirst()) }
    var isProgram: Bool { path.hasPrefix("Programs/") }
}

/// The target in Tests/Unit/NAMETests, with what it needs besides its module's dependencies.
struct Tests {
    var uses: [String] = []
    var products: [String] = []
}

/// A C library, with its names in pkg-config, Debian and Homebrew; Tools/libraries reads these rows.
struct SystemLibrary {
    let pkgConfig: String
    let apt: [String]
    var brew: [String] = []
}

/// A package on GitHub.
struct ExternalPackage {
    let repository: String

    /// The exact version of our own builds, and the oldest that users of the SDK may take.
    let version: Version
    let products: [String]

    /// Empty where the default traits link full Foundation.
    let traits: Set<Package.Dependency.Trait>

    init(
        _ repository: String,
        _ version: Version,
        _ products: [String] = [],
        traits: Set<Package.Dependency.Trait> = [.defaults]
    ) {
        (self.repository, self.version) = (repository, version)
        (self.products, self.traits) = (products, traits)
    }

    var name: String { String(repository.drop { $0 != "/" }.dropFirst().prefix { $0 != "." }) }
    var url: String { "https://github.com/\(repository)" }
}

func fail(_ message: String) -> Never {
    print("error: \(message)")
    exit(1)
}

let byName = Dictionary(uniqueKeysWithValues: modules.map { ($0.name, $0) })

/// Module names must be unique among all packages of a program that uses the SDK, so each has a prefix.
func targetName(of module: String) -> String { module == "Martlet" ? module : "Martlet" + module }

/// These modules and all that they use, however indirectly.
func closure(of names: [String]) -> Set<String> {
    var found = Set<String>()
    var open = names
    while let name = open.popLast() {
        guard let module = byName[name] else { fail("there is no module \(name)") }
        if found.insert(name).inserted { open += module.uses }
    }
    return found
}

/// The dependencies of a target, including the modules that it uses indirectly.
///
/// A target is recompiled only for changes to what it names, and cross-module optimization inlines the
/// layout of types from further down, so a stale module would crash.
func edges(to names: [String], _ products: [String]) -> [Target.Dependency] {
    closure(of: names).sorted().map { .target(name: targetName(of: $0)) }
        + products.map { product in
            let source = packages.first { $0.products.contains(product) }
            guard let source else { fail("no package has the product \(product)") }
            return .product(name: product, package: source.name)
        }
}

/// Whether SwiftPM reads this manifest for another package: from a git tag, or in its own checkout.
///
/// Such a package gets the SDK alone, without our programs, tests, variables and exact versions.
let isDependency =
    Context.packageDirectory == "/"
    || URL(fileURLWithPath: Context.packageDirectory).pathComponents.dropLast().last == "checkouts"
        && FileManager.default.fileExists(atPath: Context.packageDirectory + "/../../repositories")

/// Whether a variable is set for one of our own builds.
func isSet(_ variable: String) -> Bool { !isDependency && Context.environment[variable] != nil }

/// The settings of a new package, with which the examples and the manual's code are compiled.
///
/// Only CI fails on a warning, because a later compiler has new ones.
let plainSettings: [SwiftSetting] =
    [.swiftLanguageMode(.v6)] + (isSet("STRICT_WARNINGS") ? [.treatAllWarnings(as: .error)] : [])

/// Under a sanitizer, optimizing takes longer than the run, but fuzzing needs fast byte readers.
let optimized = isSet("MARTLET_SANITIZED") ? ["Model"] : Set(byName.keys).subtracting(unoptimized)

/// The one configuration that is run, tested, measured and shipped.
func releaseFlags(isOptimized: Bool) -> SwiftSetting {
    // Cross-module optimization stands in for @inlinable. SwiftNIO requires that all modules agree on
    // assertions, and a separate job for the module file would check the declarations twice.
    let isSanitized = isSet("MARTLET_SANITIZED")
    let optimization =
        isOptimized
        ? ["-cross-module-optimization"]
        : [
            "-Onone", "-assert-config", isSanitized ? "Debug" : "Release",
            "-no-emit-module-separately-wmo",
        ]
    let checks = isSanitized ? [] : ["-enforce-exclusivity=unchecked"]
    return .unsafeFlags(optimization + checks + ["-enable-testing"], .when(configuration: .release))
}

let features = [
    "ExistentialAny", "InternalImportsByDefault", "MemberImportVisibility",
    "NonisolatedNonsendingByDefault",
]

/// Swift 6.3 drops the hop back to the caller's actor when a `nonisolated(nonsending)` function throws.
///
/// The actor then runs on two threads at once. See https://github.com/swiftlang/swift/issues/88259.
let keepsExecutorHops = SwiftSetting.unsafeFlags([
    "-Xllvm", "-sil-disable-pass=optimize-hop-to-executor",
])

extension Target {
    func at(
        _ folder: String,
        uses: [String] = [],
        products: [String] = [],
        isPlain: Bool = false,
        isOptimized: Bool = false
    ) -> Target {
        path = folder
        exclude = excluded[folder, default: []]
        dependencies += edges(to: uses, products)
        swiftSettings = plainSettings + (isPlain ? [] : features.map { .enableUpcomingFeature($0) })
        if !isPlain, !isTest { swiftSettings?.append(keepsExecutorHops) }
        if !isDependency { swiftSettings?.append(releaseFlags(isOptimized: isOptimized)) }
        return self
    }
}

let used = closure(of: isDependency ? sdk : modules.map(\.name))
let usedProducts = Set(used.flatMap { byName[$0]?.products ?? [] })
var products: [Product] = sdk.map(targetName).map { .library(name: $0, targets: [$0]) }
var targets: [Target] = []

/// Test targets by the name that selects them in `MARTLET_MODULES`.
var tests: [String: Target] = [:]

for module in modules where used.contains(module.name) {
    let name = targetName(of: module.name)
    let path = "Sources/" + module.path
    if !module.libraries.isEmpty {
        let libraries = module.libraries
        targets.append(
            .systemLibrary(
                name: name,
                path: path,
                pkgConfig: libraries.map(\.pkgConfig).joined(separator: " "),
                providers: [.apt(libraries.flatMap(\.apt)), .brew(libraries.flatMap(\.brew))]
            )
        )
    } else {
        let target: Target = module.isProgram ? .executableTarget(name: name) : .target(name: name)
        let isOptimized = optimized.contains(module.name)
        targets.append(
            target.at(path, uses: module.uses, products: module.products, isOptimized: isOptimized)
        )
    }
    if module.isProgram {
        let isStatic = shipped.contains(module.name) && !isSet("MARTLET_SANITIZED")
        products.append(
            .executable(name: module.name, targets: [name] + (isStatic ? ["Shipping"] : []))
        )
    }
    if let needs = module.tests {
        tests[module.name] = Target.testTarget(name: "\(module.name)Tests")
            .at(
                "Tests/Unit/\(module.name)Tests",
                uses: [module.name] + needs.uses,
                products: module.products + needs.products
            )
    }
}

if !isDependency {
    let services = ["Logging", "ServiceLifecycle"]
    let fuzzed = ["Checkers", "ClusterCommands", "ServiceCommands"]
    let fuzzing = ["ArgumentParser", "NIOCore", "NIOEmbedded"]
    let live = ["Crypto", "NIOCore", "NIOPosix"]
    targets += [
        .executableTarget(name: "GenerateEtcdWire").at("Tools/GenerateEtcdWire"),
        .executableTarget(name: "GenerateKafkaWire").at("Tools/GenerateKafkaWire"),
        .target(name: "MartletFuzzTargets").at(
            "Tests/Fuzz/Targets",
            uses: fuzzed,
            products: fuzzing
        ),
        .target(name: "MartletLiveFuzzTargets")
            .at("Tests/Fuzz/LiveTargets", uses: ["Testing"], products: live),
        .target(name: "ExampleSupport")
            .at("Examples/ExampleSupport", uses: ["Client"], products: services, isPlain: true),
    ]
    targets += ["LeaderElectedJob", "LiveConfiguration", "OrderPipeline"].map {
        Target.executableTarget(name: $0, dependencies: ["ExampleSupport"])
            .at("Examples/\($0)", uses: ["Client"], products: services, isPlain: true)
    }
    tests["Tidy"] = Target.testTarget(name: "Tidy").at("Tests/Tidy")
    tests["Examples"] = Target.testTarget(name: "MartletSnippets")
        .at("Tests/Snippets", uses: sdk, products: services, isPlain: true)
    tests["FuzzTargets"] =
        Target.testTarget(name: "FuzzReplay", dependencies: ["MartletFuzzTargets"])
        .at("Tests/Fuzz/Replay", uses: fuzzed, products: fuzzing)
    tests["LiveFuzzTargets"] =
        Target.testTarget(name: "LiveFuzzTests", dependencies: ["MartletLiveFuzzTargets"])
        .at("Tests/Fuzz/LiveTests", uses: ["Testing"], products: live)

    let selected = (Context.environment["MARTLET_MODULES"] ?? "")
        .split { $0 == "," || $0.isWhitespace }.map(String.init)
    for name in selected.isEmpty ? tests.keys.sorted() : selected {
        guard let target = tests[name] else {
            fail("\(name) has no tests; choose from \(tests.keys.sorted().joined(separator: ", "))")
        }
        targets.append(target)
    }

    // A program's own target cannot ask for the static runtime: the tests contain it, and Swift Testing
    // has no static form. The conditions never hold; SwiftPM warns about a package that nothing names.
    let shipping = Target.target(name: "Shipping", path: "Tools/Shipping")
    let staticRuntime = ["-static-stdlib", "-l_FoundationCShims", "-l_FoundationCollections"]
    shipping.linkerSettings = [
        .unsafeFlags(staticRuntime, .when(platforms: [.linux], configuration: .release))
    ]
    shipping.dependencies = indirectPackages.sorted { $0.key < $1.key }.map {
        .product(name: $0.key, package: $0.value.name, condition: .when(platforms: [.wasi]))
    }
    targets.append(shipping)

    // Tools/build names the server's malloc, except for sanitizers, which have their own (docs/design/overview.md).
    if let allocator = Context.environment["MARTLET_ALLOCATOR"] {
        targets.first { $0.name == "Martlet" }?.linkerSettings = [.linkedLibrary(allocator)]
    }

    // Only `Tools/build address` can link libFuzzer, and it names the library.
    if let libFuzzer = Context.environment["MARTLET_FUZZ"] {
        let fuzz = Target.executableTarget(name: "Fuzz")
            .at("Tests/Fuzz/Program", uses: ["Model"])
        fuzz.linkerSettings = [.linkedLibrary(libFuzzer), .linkedLibrary("stdc++")]
        fuzz.dependencies += ["MartletFuzzTargets", "MartletLiveFuzzTargets"]
        fuzz.swiftSettings?.append(.enableExperimentalFeature("Extern"))
        targets.append(fuzz)
    }
}

let dependencies: [Package.Dependency] =
    isDependency
    ? packages.filter { !usedProducts.isDisjoint(with: $0.products) }
        .map { .package(url: $0.url, from: $0.version, traits: $0.traits) }
    : (packages + indirectPackages.values.sorted { $0.name < $1.name })
        .map { .package(url: $0.url, exact: $0.version, traits: $0.traits) }

let package = Package(
    name: "martlet",
    platforms: [.macOS(.v26)],
    products: products,
    dependencies: dependencies,
    targets: targets,
    cxxLanguageStandard: .cxx17
)
