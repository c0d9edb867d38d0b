// swift-tools-version: 6.2
import Foundation
import PackageDescription

/// The layers from the bottom up, their modules, and the modules and products that each imports.
///
/// A module is in Sources/LAYER/NAME. With `|` it has tests in Tests/Unit/NAMETests, which also use
/// what follows. An edge that `layers` forbids stops the build, and Tests/Tidy checks every `import`.
let table = """
    [Base]
    Bytes               CChecksum |
    CChecksum
    Credentials         Bytes Digests |
    Digests             Bytes Crypto CryptoExtras |
    Environment         Bytes Model
    JSON                |
    KeyspaceModel       Bytes
    Model               |
    Records             Bytes Model

    [Core]
    Access              Bytes KeyspaceModel Model |
    Controller          Bytes Credentials Model |
    Coordinators        Bytes Model HeapModule |
    Keyspace            Access Bytes KeyspaceModel Model DequeModule | KeyspaceWire
    RaftCore            Bytes Model DequeModule |
    Streams             Bytes Digests Model Records |

    [Wire]
    CCodecs
    CExpat
    CYAML
    Compression         Bytes CCodecs Records | Streams
    DNSWire             Bytes
    DiagnosticReports   Bytes JSON
    EtcdWire            Bytes JSON KeyspaceModel |
    HTTP2Wire           Bytes | NIOCore NIOEmbedded NIOHPACK NIOHTTP2
    KafkaWire           Bytes |
    KeyspaceWire        Bytes Digests EtcdWire Keyspace KeyspaceModel Model
    PeerWire            Bytes Model RaftCore |
    RESPWire            Bytes |
    SASLWire            Bytes Credentials |
    TraceWire           Bytes JSON Model |
    XDSWire             Bytes EtcdWire
    XML                 Bytes CExpat
    YAML                CYAML JSON |

    [Platform]
    Bcrypt              Bytes Credentials KeyspaceModel |
    CCrash
    CPosix
    CResolver
    Files               |
    GRPCServer          Bytes HTTP2Wire NIOCore NIOHPACK NIOHTTP2
    ObjectStorage       Bytes Digests Files |
    OutboundHTTP        Bytes Sockets UserInput AsyncHTTPClient NIOCore NIOHTTP1 NIOSSL
    PKI                 Crypto CryptoExtras SwiftASN1 X509
    S3Storage           Bytes Digests JSON ObjectStorage OutboundHTTP UserInput XML Crypto NIOHTTP1
                        NIOSSL | NIOCore NIOPosix
    Sockets             Bytes Files NIOCore NIOPosix NIOSSL
    SystemEnvironment   Bytes CPosix Environment Files JSON Model DequeModule |
    Transport           Bytes Environment Model PeerWire Sockets DequeModule NIOCore NIOPosix NIOSSL
                        |
    UserInput           Files Model

    [SDK]
    CPCRE2
    CProtobuf
    CSQLite
    Client              Bytes ClientCore Compression EtcdWire FlagModel JSON KafkaWire KeyspaceModel
                        Model Records Resilience ServiceModel Sockets CoreMetrics DequeModule
                        Logging NIOCore NIOPosix NIOSSL ServiceLifecycle Tracing | Testing
                        InMemoryTracing
    ClientCore          Bytes Compression Credentials EtcdWire HTTP2Wire JSON KafkaWire
                        KeyspaceModel Model Records SASLWire Sockets DequeModule NIOCore NIOHTTP1
                        NIOPosix NIOSSL | Streams NIOEmbedded
    FlagModel           JSON |
    Query               Bytes CSQLite Client ClientCore Compression JSON KafkaWire KeyspaceModel
                        Model Records SchemaDecoding Schemas NIOPosix |
    Resilience          CoreMetrics Logging |
    SchemaDecoding      Client JSON Schemas
    Schemas             Bytes CPCRE2 CProtobuf JSON |
    ServiceModel        Bytes

    [Engine]
    ClusterMetrics      Bytes Controller Coordinators Groups Keyspace Model RaftCore Sessions
                        Streams Telemetry |
    ControlPlane        Bytes Controller Credentials Model PeerWire RaftCore Replication |
    CoordinatorService  Bytes Controller Coordinators Groups KafkaWire Model Sessions Streams
                        DequeModule |
    Encryption          Bytes Environment Journal Crypto | Simulation
    Groups              Access Bytes ControlPlane Controller Coordinators Digests Environment
                        EtcdWire Journal Keyspace KeyspaceModel KeyspaceService KeyspaceWire Model
                        PartitionService PeerWire RaftCore Replication Segments Streams DequeModule
                        | SystemEnvironment
    Journal             Bytes Environment Model | SystemEnvironment
    KeyspaceService     Access Bytes ControlPlane Controller Environment EtcdWire Keyspace
                        KeyspaceModel KeyspaceWire Model RaftCore Replication
    NodeRuntime         Bytes ClusterMetrics Controller Environment Groups Model PeerWire RaftCore
                        Sessions Telemetry | SystemEnvironment
    PartitionService    Bytes ControlPlane Controller Environment Model PeerWire RaftCore
                        Replication Segments Streams
    Replication         Bytes Environment Journal Model PeerWire RaftCore DequeModule |
    Segments            Bytes Compression Environment Journal Model Streams | SystemEnvironment
    Sessions            Bytes Controller Credentials Digests Environment Files Groups Model
                        Telemetry TraceWire DequeModule |
    SessionsNIO         Bytes Controller Environment Model Sessions Transport DequeModule HeapModule
                        NIOCore NIOSSL | NIOEmbedded
    Telemetry           Controller Files Groups JSON Keyspace Model PeerWire Logging |
    Tiering             Bytes Compression Controller Environment Groups Model Segments Sessions
                        Streams Telemetry Crypto |

    [NodeAPI]
    APIKit              Bytes ClientCore Controller HTTPFront JSON KafkaWire Model NodeClient
                        Resources Sessions HTTPTypes Hummingbird NIOCore |
    Administration      Bytes CPCRE2 Controller Coordinators Credentials Environment EtcdWire Groups
                        JSON KafkaWire Keyspace KeyspaceModel Model RaftCore Sessions Streams
                        Tiering UserInput
    Diagnostics         Administration Bytes Compression Controller CoordinatorService Coordinators
                        DiagnosticReports Doctor Environment Groups JSON KafkaWire Keyspace
                        KeyspaceModel Model Sessions Streams Telemetry UserInput DequeModule |
                        NodeRuntime SystemEnvironment
    Doctor              Bytes ClientCore Compression Controller DiagnosticReports EtcdWire
                        KeyspaceModel Model Streams |
    HTTPFront           Bytes Controller Sessions Transport HTTPTypes Hummingbird HummingbirdCore
                        Logging NIOCore NIOHTTP1 NIOSSL | NIOPosix
    Metering            Bytes Controller Digests Environment Groups JSON Model Sessions Streams
                        Telemetry DequeModule | NodeRuntime SystemEnvironment
    NodeClient          Administration ClientCore Controller Groups KafkaWire KeyspaceModel Model
                        NodeRuntime Sessions NIOCore
    NodeSettings        Bytes Controller Groups Model Telemetry UserInput YAML |
    OIDC                Bytes Controller Files JSON NodeSettings OutboundHTTP Sessions Telemetry
                        JWTKit NIOHTTP1 NIOSSL |
    OTLP                Bytes Compression OutboundHTTP Sessions Streams Telemetry TraceWire
                        UserInput NIOHTTP1 NIOSSL |
    Resources           Bytes ClientCore Controller DiagnosticReports EtcdWire KafkaWire
                        KeyspaceModel UserInput | Checkers Keyspace
    SystemKeyspaces     APIKit Administration Bytes ClientCore Controller EtcdWire KeyspaceModel
                        Model NodeClient Sessions

    [Features]
    Backup              Bytes ClientCore Compression Controller Digests EtcdWire Files JSON
                        KafkaWire KeyspaceModel KeyspaceWire Model ObjectStorage Resources Streams
                        Crypto |
    BackupService       Administration Backup Bytes ClientCore Controller CoordinatorService
                        Credentials DiagnosticReports EtcdWire Groups KafkaWire KeyspaceModel
                        KeyspaceWire Model NodeClient NodeRuntime ObjectStorage Resources
                        ServiceModel Sessions Streams Telemetry UserInput
    CLua
    CacheCluster        Bytes CacheStore Controller Environment Groups Model Sessions
    CacheScripts        Bytes CLua Controller Model RESPWire Crypto |
    CacheStore          Bytes CacheScripts Controller Model RESPWire |
    Discovery           APIKit Bytes ClientCore Controller DNSWire EtcdWire HTTPFront JSON
                        KeyspaceModel Model NodeClient Resources ServiceModel Sessions Sockets
                        SystemKeyspaces Telemetry DequeModule HTTPTypes Hummingbird NIOCore NIOPosix
                        |
    EtcdSnapshot        Bcrypt Bytes Digests EtcdWire KeyspaceModel KeyspaceWire |
    FeatureFlags        APIKit Bytes ClientCore Controller Digests EtcdWire FlagModel KeyspaceModel
                        Resources Sessions SystemKeyspaces Telemetry HTTPTypes Hummingbird |
    Mirroring           Backup Bytes Client ClientCore Compression Controller Environment
                        EtcdSnapshot EtcdWire JSON KafkaWire KeyspaceModel KeyspaceWire Model
                        Records Resilience Resources Streams SystemEnvironment UserInput | Groups
    QueryAPI            APIKit Bytes ClientCore Controller EtcdWire KeyspaceModel NodeClient Query
                        SchemaRegistry Schemas HTTPTypes Hummingbird
    SchemaRegistry      APIKit Bytes Client ClientCore Controller Digests EtcdWire JSON
                        KeyspaceModel Model NodeClient Schemas Sessions SystemKeyspaces DequeModule
                        HTTPTypes Hummingbird |

    [Fronts]
    AdminAPI            APIKit Administration Backup BackupService Bytes Client ClientCore
                        Controller Credentials DiagnosticReports Digests Doctor EtcdWire HTTPFront
                        JSON KafkaWire KeyspaceModel Metering Mirroring Model NodeClient Resources
                        SchemaRegistry Sessions SessionsNIO Streams WebAssets YAML HTTPTypes
                        Hummingbird NIOCore NIOSSL |
    CacheFront          APIKit Bytes CacheCluster CacheScripts CacheStore ClientCore ControlPlane
                        Controller Environment EtcdWire Groups JSON KeyspaceModel Model NodeClient
                        NodeRuntime RESPWire Resources Sessions SystemKeyspaces Telemetry HTTPTypes
                        Hummingbird
    EtcdFront           Access Administration Bcrypt Bytes Compression Controller Credentials
                        Digests Environment EtcdWire Groups HTTP2Wire Keyspace KeyspaceModel Model
                        RaftCore Records Sessions Telemetry TraceWire UserInput DequeModule |
                        EtcdHTTP NodeRuntime NIOCore NIOEmbedded
    EtcdHTTP            Bytes EtcdFront HTTP2Wire Sessions SessionsNIO Transport NIOCore NIOHTTP1
    KafkaFront          Administration Bytes Compression Controller CoordinatorService Coordinators
                        Credentials Environment Groups KafkaWire Model SASLWire Segments Sessions
                        Streams Telemetry Tiering TraceWire UserInput DequeModule | Checkers
                        NodeRuntime SystemEnvironment
    KafkaTunnel         Bytes Controller Groups KafkaFront Model NodeClient Sessions
    WebAssets
    XDSFront            APIKit Bytes ClientCore Controller Discovery EtcdWire GRPCServer Groups
                        HTTP2Wire HTTPFront KeyspaceModel Model PKI Sessions SystemKeyspaces
                        Telemetry XDSProtocol HTTPTypes Hummingbird NIOCore
    XDSProtocol         Bytes Controller EtcdWire JSON ServiceModel XDSWire NIOCore |

    [Server]
    Node                APIKit AdminAPI Administration Backup BackupService Bytes CResolver
                        CacheFront CacheStore ClientCore ClusterMetrics Controller Coordinators
                        DiagnosticReports Diagnostics Discovery Encryption Environment EtcdFront
                        EtcdHTTP EtcdWire FeatureFlags Files Groups HTTPFront JSON Journal
                        KafkaFront KafkaTunnel Keyspace KeyspaceModel Metering Model NodeClient
                        NodeRuntime NodeSettings OIDC OTLP ObjectStorage OutboundHTTP PKI PeerWire
                        QueryAPI RaftCore Resources S3Storage SchemaRegistry Segments Sessions
                        SessionsNIO Sockets Streams SystemEnvironment SystemKeyspaces Telemetry
                        Tiering Transport XDSFront HTTPTypes Hummingbird NIOCore NIOHTTP1 NIOPosix
                        NIOSSL |
    Testing             Bytes Client ClientCore EtcdWire Files KafkaWire KeyspaceModel Model Node
                        NodeSettings PKI NIOSSL | Logging

    [Verification]
    Checkers            Bytes KeyspaceModel Model |
    Simulation          Access Bytes CacheCluster CacheStore Checkers Controller CoordinatorService
                        Coordinators Credentials Encryption Environment EtcdFront EtcdWire Groups
                        HTTP2Wire Journal KafkaFront KafkaWire Keyspace KeyspaceModel Model
                        NodeRuntime PeerWire RaftCore Segments Sessions Streams Tiering DequeModule
                        HeapModule |

    [Tooling]
    AdminClient         Backup ClientCore JSON ObjectStorage Resources Sockets AsyncHTTPClient
                        NIOCore NIOHTTP1 NIOPosix NIOSSL |
    Kubernetes          Files JSON OutboundHTTP Resilience YAML AsyncHTTPClient Logging NIOCore
                        NIOHTTP1 NIOSSL |
    OperatorCore        JSON Kubernetes Resources Crypto |
    Workloads           Bytes Client ClientCore EtcdWire KafkaWire KeyspaceModel Mirroring Model
                        NodeSettings Streams |

    [CLI]
    BenchCommands       Bytes CLISupport ClientCore EtcdWire KeyspaceModel Node NodeSettings Streams
                        Workloads ArgumentParser AsyncHTTPClient NIOCore NIOHTTP1 NIOPosix NIOSSL
    CLISupport          AdminClient Bytes Client ClientCore Controller EtcdFront Files JSON
                        KafkaWire KeyspaceModel Node PKI Resilience Resources Sockets UserInput YAML
                        ArgumentParser NIOSSL
    ClusterCommands     AdminClient Bytes CLISupport Client ClientCore Controller Credentials
                        DiagnosticReports Diagnostics Doctor Environment EtcdWire Files JSON
                        KafkaWire KeyspaceModel Metering Model Node NodeSettings PKI Resources
                        Sockets Streams SystemEnvironment Telemetry Transport UserInput
                        ArgumentParser NIOCore NIOPosix NIOSSL
    ServerCommands      CCrash CLISupport ClientCore Files Groups Model Node NodeSettings
                        SystemEnvironment Telemetry Workloads ArgumentParser NIOCore
    ServiceCommands     Bytes CLISupport Client ClientCore Files FlagModel JSON NodeSettings
                        Resources ServiceModel UserInput XDSProtocol YAML ArgumentParser NIOCore
                        NIOPosix
    StorageCommands     AdminClient Backup BackupService Bcrypt Bytes CLISupport ClientCore
                        Controller Digests Encryption Environment EtcdSnapshot EtcdWire Files Groups
                        Journal KafkaWire Keyspace KeyspaceModel Model Node NodeSettings
                        ObjectStorage RaftCore Resources Segments Streams SystemEnvironment Tiering
                        UserInput ArgumentParser
    StreamCommands      Bytes CLISupport Client ClientCore Controller EtcdFront EtcdWire JSON
                        KafkaWire KeyspaceModel Mirroring Model NodeSettings Query Resources
                        SchemaDecoding Schemas Streams UserInput ArgumentParser HTTPTypes Hummingbird
                        NIOCore

    [Programs]
    HistoryCheck        Bytes Checkers EtcdWire Files JSON KeyspaceModel ArgumentParser |
    Martlet             BenchCommands CLISupport ClusterCommands EtcdFront JSON Node ServerCommands
                        ServiceCommands StorageCommands StreamCommands UserInput ArgumentParser |
    Operator            AdminClient Backup ClientCore JSON Kubernetes OperatorCore PKI Resources
                        UserInput ArgumentParser HTTPTypes Hummingbird Logging NIOSSL
    SDKBenchmark        Client Resilience ArgumentParser
    Simulator           Controller Model Simulation ArgumentParser
    TerraformProvider   AdminClient Bytes ClientCore Controller EtcdWire Files GRPCServer HTTP2Wire
                        JSON PKI Resources Sockets NIOCore NIOPosix NIOSSL |
    """

/// The other layers that a layer's modules may import; without a row, all lower ones.
let layers = [
    "Platform": "Base Wire",
    "SDK": "Base Wire Platform",
    "Engine": "Base Core Wire Platform",
    "Tooling": "Base Core Wire Platform SDK NodeAPI Features",
]

/// What the fuzz targets use, with everything below it.
let fuzzed = """
    ClusterCommands StreamCommands ArgumentParser NIOCore NIOEmbedded
    """

/// The packages on GitHub, and the products that the table takes from each.
let packages: [(repository: String, versions: Range<Version>, products: String)] = [
    // The CLI reads its experimental JSON help, which a minor release may change.
    ("apple/swift-argument-parser", "1.8.2"..<"1.9.0", "ArgumentParser"),
    ("apple/swift-asn1.git", "1.3.0"..<"2.0.0", "SwiftASN1"),
    ("apple/swift-certificates", "1.21.1"..<"2.0.0", "X509"),
    ("apple/swift-collections", "1.6.0"..<"2.0.0", "DequeModule HeapModule"),
    ("apple/swift-crypto", "4.5.2"..<"5.0.0", "Crypto CryptoExtras"),
    ("apple/swift-distributed-tracing.git", "1.7.3"..<"2.0.0", "InMemoryTracing Tracing"),
    ("apple/swift-http-types", "1.8.0"..<"2.0.0", "HTTPTypes"),
    ("apple/swift-log", "1.16.2"..<"2.0.0", "Logging"),
    ("apple/swift-metrics.git", "2.13.0"..<"3.0.0", "CoreMetrics"),
    ("apple/swift-nio", "2.101.2"..<"3.0.0", "NIOCore NIOEmbedded NIOHTTP1 NIOPosix"),
    ("apple/swift-nio-http2", "1.46.0"..<"2.0.0", "NIOHPACK NIOHTTP2"),
    ("apple/swift-nio-ssl", "2.37.6"..<"3.0.0", "NIOSSL"),
    ("hummingbird-project/hummingbird", "2.28.1"..<"3.0.0", "Hummingbird HummingbirdCore"),
    ("swift-server/async-http-client", "1.37.0"..<"2.0.0", "AsyncHTTPClient"),
    ("swift-server/swift-service-lifecycle.git", "2.13.0"..<"3.0.0", "ServiceLifecycle"),
    ("vapor/jwt-kit", "5.7.1"..<"6.0.0", "JWTKit"),
]

/// The default traits of these packages link full Foundation.
let withoutTraits = ["async-http-client", "hummingbird", "swift-http-types"]

/// The system libraries that modules link; Tools/build makes the linker take their archives.
let libraries = [
    "Compression": "lz4 snappy z zstd", "Query": "sqlite3", "Schemas": "pcre2-8 protobuf",
    "Administration": "pcre2-8", "CacheScripts": "lua5.1", "XML": "expat", "YAML": "yaml",
]

/// Modules that consist of a system library's headers.
let systemModules = ["CCodecs", "CExpat", "CPCRE2", "CYAML"]

/// Files and folders in a target's folder that are not compiled.
let excluded = [
    "MartletAdminAPI": "openapi.yaml", "MartletWebAssets": "console",
    "CompressionTests": "Vectors", "KafkaWireTests": "Vectors", "S3StorageTests": "Vectors",
]

/// The library products.
let sdk = ["Client", "Query", "Resilience", "Testing"]

struct Module {
    let name: String
    let layer: String
    let level: Int
    let uses: [String]

    /// Nil if the module has no tests.
    let testUses: [String]?
}

func words(_ text: String?) -> [String] {
    (text ?? "").split(whereSeparator: \.isWhitespace).map(String.init)
}

func fail(_ message: String) -> Never {
    print("error: \(message)")
    exit(1)
}

let modules = table.components(separatedBy: "\n\n").enumerated().flatMap { level, section in
    let rows = section.replacingOccurrences(of: "\n ", with: " ").components(separatedBy: "\n")
    return rows.dropFirst().map { row in
        let parts = row.components(separatedBy: "|").map(words)
        return Module(
            name: parts[0][0],
            layer: rows[0].filter(\.isLetter),
            level: level,
            uses: Array(parts[0].dropFirst()),
            testUses: parts.dropFirst().first
        )
    }
}
let byName = Dictionary(uniqueKeysWithValues: modules.map { ($0.name, $0) })

for module in modules {
    for use in module.uses.compactMap({ byName[$0] }) where use.layer != module.layer {
        if layers[module.layer].map(words)?.contains(use.layer) ?? (use.level < module.level) {
            continue
        }
        fail("\(module.name) (\(module.layer)) must not use \(use.name) (\(use.layer))")
    }
}

/// Module names must be unique among all packages of a program that uses the SDK, so each has a prefix.
func targetName(of module: String) -> String { module == "Martlet" ? module : "Martlet" + module }

func packageName(of repository: String) -> String {
    String(repository.drop { $0 != "/" }.dropFirst().prefix { $0 != "." })
}

/// These names and all that they use, however indirectly.
func closure(of names: [String]) -> Set<String> {
    var found = Set<String>()
    var open = names
    while let name = open.popLast() {
        if found.insert(name).inserted { open += byName[name]?.uses ?? [] }
    }
    return found
}

/// The dependencies of a target that uses these names, including the indirect ones.
///
/// A target is recompiled only for changes to what it names, and cross-module optimization inlines the
/// layout of types from further down, so a stale module would crash.
func edges(to names: [String]) -> [Target.Dependency] {
    closure(of: names).sorted().compactMap { name in
        if byName[name] != nil { return .target(name: targetName(of: name)) }
        guard let source = packages.first(where: { words($0.products).contains(name) }) else {
            fail("the table uses \(name), which is neither a module nor a product")
        }
        guard names.contains(name) else { return nil }
        return .product(name: name, package: packageName(of: source.repository))
    }
}

/// Whether SwiftPM reads this manifest for another package: from a git tag, or in its own checkout.
///
/// Such a package gets the SDK alone, without our programs, tests, variables and warnings as errors.
let isDependency =
    Context.packageDirectory == "/"
    || URL(fileURLWithPath: Context.packageDirectory).pathComponents.dropLast().last == "checkouts"
        && FileManager.default.fileExists(atPath: Context.packageDirectory + "/../../repositories")

/// The settings of a new package, with which the examples and the manual's code are compiled.
let plainSettings: [SwiftSetting] =
    [.swiftLanguageMode(.v6)] + (isDependency ? [] : [.treatAllWarnings(as: .error)])

let features = [
    "ExistentialAny", "InternalImportsByDefault", "MemberImportVisibility",
    "NonisolatedNonsendingByDefault",
]

extension Target {
    func at(_ folder: String, uses: [String] = [], isPlain: Bool = false) -> Target {
        path = folder
        dependencies += edges(to: uses)
        exclude = words(excluded[name])
        swiftSettings = plainSettings + (isPlain ? [] : features.map { .enableUpcomingFeature($0) })
        return self
    }

    func linking(_ names: [String]) -> Target {
        let needsCxx = names.contains { ["snappy", "protobuf"].contains($0) }
        linkerSettings =
            names.map { .linkedLibrary($0) }
            + (needsCxx ? [.linkedLibrary("stdc++", .when(platforms: [.linux]))] : [])
        return self
    }
}

let used = closure(of: isDependency ? sdk : modules.map(\.name))
var products: [Product] = sdk.map(targetName).map { .library(name: $0, targets: [$0]) }
var targets: [Target] = []

/// Test targets by the name that selects them in `MARTLET_MODULES`.
var tests: [String: Target] = [:]

for module in modules where used.contains(module.name) {
    let name = targetName(of: module.name)
    let path = "Sources/\(module.layer)/\(module.name)"
    if systemModules.contains(module.name) {
        targets.append(.systemLibrary(name: name, path: path))
    } else if module.layer == "Programs" {
        products.append(.executable(name: module.name, targets: [name]))
        targets.append(.executableTarget(name: name).at(path, uses: module.uses))
    } else {
        let target = Target.target(name: name).at(path, uses: module.uses)
        targets.append(target.linking(words(libraries[module.name])))
    }
    if let testUses = module.testUses {
        tests[module.name] = Target.testTarget(name: "\(module.name)Tests")
            .at("Tests/Unit/\(module.name)Tests", uses: [module.name] + module.uses + testUses)
    }
}

if !isDependency {
    let client = ["Client", "Logging", "ServiceLifecycle"]
    let live = ["Testing", "Crypto", "NIOCore", "NIOPosix"]
    targets += [
        .executableTarget(name: "GenerateEtcdWire").at("Tools/GenerateEtcdWire"),
        .executableTarget(name: "GenerateKafkaWire").at("Tools/GenerateKafkaWire"),
        .target(name: "MartletFuzzTargets").at("Tests/Fuzz/Targets", uses: words(fuzzed)),
        .target(name: "MartletLiveFuzzTargets").at("Tests/Fuzz/LiveTargets", uses: live),
        .target(name: "ExampleSupport").at("Examples/ExampleSupport", uses: client, isPlain: true),
    ]
    targets += ["LeaderElectedJob", "LiveConfiguration", "OrderPipeline"].map {
        Target.executableTarget(name: $0, dependencies: ["ExampleSupport"])
            .at("Examples/\($0)", uses: client, isPlain: true)
    }
    tests["Tidy"] = Target.testTarget(name: "Tidy").at("Tests/Tidy")
    tests["Examples"] = Target.testTarget(name: "MartletSnippets")
        .at("Tests/Snippets", uses: client + sdk, isPlain: true)
    tests["FuzzTargets"] =
        Target.testTarget(name: "FuzzReplay", dependencies: ["MartletFuzzTargets"])
        .at("Tests/Fuzz/Replay", uses: words(fuzzed))
    tests["LiveFuzzTargets"] =
        Target.testTarget(name: "LiveFuzzTests", dependencies: ["MartletLiveFuzzTargets"])
        .at("Tests/Fuzz/LiveTests", uses: live)

    let selected = words(
        Context.environment["MARTLET_MODULES"]?.replacingOccurrences(of: ",", with: " ")
    )
    for name in selected.isEmpty ? tests.keys.sorted() : selected {
        guard let target = tests[name] else {
            fail("\(name) has no tests; choose from \(tests.keys.sorted().joined(separator: ", "))")
        }
        targets.append(target)
    }

    // Only `Tools/build address` can link libFuzzer, and it names the library.
    if let libFuzzer = Context.environment["MARTLET_FUZZ"] {
        let fuzz = Target.executableTarget(name: "Fuzz")
            .at("Tests/Fuzz/Program", uses: ["Bytes"]).linking([libFuzzer, "stdc++"])
        fuzz.dependencies += ["MartletFuzzTargets", "MartletLiveFuzzTargets"]
        fuzz.swiftSettings?.append(.enableExperimentalFeature("Extern"))
        targets.append(fuzz)
    }
}

let package = Package(
    name: "martlet",
    platforms: [.macOS(.v26)],
    products: products,
    dependencies: packages.filter { !used.isDisjoint(with: words($0.products)) }.map {
        .package(
            url: "https://github.com/\($0.repository)",
            $0.versions,
            traits: withoutTraits.contains(packageName(of: $0.repository)) ? [] : [.defaults]
        )
    },
    targets: targets,
    cxxLanguageStandard: .cxx17
)
