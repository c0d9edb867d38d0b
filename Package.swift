// swift-tools-version: 6.2
import Foundation
import PackageDescription

/// The folders of Sources, from the bottom up.
enum Layer: String, CaseIterable {
    case base = "Base"
    case core = "Core"
    case wire = "Wire"
    case platform = "Platform"
    case sdk = "SDK"
    case engine = "Engine"
    case nodeAPI = "NodeAPI"
    case features = "Features"
    case fronts = "Fronts"
    case server = "Server"
    case verification = "Verification"
    case tooling = "Tooling"
    case cli = "CLI"
    case programs = "Programs"

    /// The other layers that its modules may import.
    var importable: [Layer] {
        switch self {
        case .platform: [.base, .wire]
        case .sdk: [.base, .wire, .platform]
        case .engine: [.base, .core, .wire, .platform]
        case .tooling: [.base, .core, .wire, .platform, .sdk, .nodeAPI, .features]
        default: Array(Self.allCases.prefix { $0 != self })
        }
    }
}

/// The products that we take from other packages.
enum ExternalProduct: String {
    case argumentParser = "ArgumentParser"
    case asyncHTTPClient = "AsyncHTTPClient"
    case coreMetrics = "CoreMetrics"
    case crypto = "Crypto"
    case cryptoExtras = "CryptoExtras"
    case dequeModule = "DequeModule"
    case httpTypes = "HTTPTypes"
    case heapModule = "HeapModule"
    case hummingbird = "Hummingbird"
    case hummingbirdCore = "HummingbirdCore"
    case inMemoryTracing = "InMemoryTracing"
    case jwtKit = "JWTKit"
    case logging = "Logging"
    case nioCore = "NIOCore"
    case nioEmbedded = "NIOEmbedded"
    case nioHPACK = "NIOHPACK"
    case nioHTTP1 = "NIOHTTP1"
    case nioHTTP2 = "NIOHTTP2"
    case nioPosix = "NIOPosix"
    case nioSSL = "NIOSSL"
    case serviceLifecycle = "ServiceLifecycle"
    case swiftASN1 = "SwiftASN1"
    case tracing = "Tracing"
    case x509 = "X509"
}

/// A package on GitHub.
struct ExternalPackage {
    let repository: String

    /// The exact version of our own builds, and the oldest that users of the SDK may take.
    let version: Version
    let products: [ExternalProduct]

    /// Empty where the default traits link full Foundation.
    let traits: Set<Package.Dependency.Trait>

    init(
        _ repository: String,
        _ version: Version,
        _ products: [ExternalProduct] = [],
        traits: Set<Package.Dependency.Trait> = [.defaults]
    ) {
        (self.repository, self.version) = (repository, version)
        (self.products, self.traits) = (products, traits)
    }

    var name: String { String(repository.drop { $0 != "/" }.dropFirst().prefix { $0 != "." }) }
    var url: String { "https://github.com/\(repository)" }
}

/// A C library, with its names in pkg-config, Debian and Homebrew; Tools/libraries reads these rows.
struct SystemLibrary {
    let pkgConfig: String
    let apt: [String]
    var brew: [String] = []
}

/// The target in Sources/LAYER/NAME; Tests/Tidy checks every `import` against it.
struct Module {
    let name: String
    var uses: [String] = []
    var products: [ExternalProduct] = []

    /// If there are any, the module consists of their headers.
    var libraries: [SystemLibrary] = []

    /// Files and folders that are not compiled.
    var excludes: [String] = []
    var tests: Tests?
}

/// The target in Tests/Unit/NAMETests, with what it needs besides its module's dependencies.
struct Tests {
    var uses: [String] = []
    var products: [ExternalProduct] = []
    var excludes: [String] = []
}

let packages: [ExternalPackage] = [
    // The CLI reads its experimental JSON help, which a minor release may change.
    .init("apple/swift-argument-parser", "1.8.2", [.argumentParser]),
    .init("apple/swift-asn1.git", "1.7.4", [.swiftASN1]),
    .init("apple/swift-certificates", "1.21.1", [.x509]),
    .init("apple/swift-collections", "1.6.0", [.dequeModule, .heapModule]),
    .init("apple/swift-crypto", "4.5.2", [.crypto, .cryptoExtras]),
    .init("apple/swift-distributed-tracing.git", "1.7.3", [.inMemoryTracing, .tracing]),
    .init("apple/swift-http-types", "1.8.0", [.httpTypes], traits: []),
    .init("apple/swift-log", "1.16.2", [.logging]),
    .init("apple/swift-metrics.git", "2.13.0", [.coreMetrics]),
    .init("apple/swift-nio", "2.101.2", [.nioCore, .nioEmbedded, .nioHTTP1, .nioPosix]),
    .init("apple/swift-nio-http2", "1.46.0", [.nioHPACK, .nioHTTP2]),
    .init("apple/swift-nio-ssl", "2.37.6", [.nioSSL]),
    .init(
        "hummingbird-project/hummingbird",
        "2.28.1",
        [.hummingbird, .hummingbirdCore],
        traits: []
    ),
    .init("swift-server/async-http-client", "1.37.0", [.asyncHTTPClient], traits: []),
    .init("swift-server/swift-service-lifecycle.git", "2.13.0", [.serviceLifecycle]),
    .init("vapor/jwt-kit", "5.7.1", [.jwtKit]),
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

var modules: [Layer: [Module]] = [:]

modules[.base] = [
    Module(name: "Bytes", uses: ["CChecksum"], tests: Tests()),
    Module(name: "CChecksum"),
    Module(
        name: "Cryptography",
        uses: ["Bytes"],
        products: [.crypto, .cryptoExtras],
        tests: Tests()
    ),
    Module(name: "Environment", uses: ["Bytes", "Model"]),
    Module(name: "JSON", uses: ["Bytes"], tests: Tests(uses: ["TestSupport"])),
    Module(name: "KeyspaceModel", uses: ["Bytes"]),
    Module(name: "Model", tests: Tests()),
    Module(name: "Records", uses: ["Bytes", "Model"]),
]

modules[.core] = [
    Module(name: "Access", uses: ["Bytes", "KeyspaceModel", "Model"], tests: Tests()),
    Module(name: "Controller", uses: ["Bytes", "Cryptography", "Model"], tests: Tests()),
    Module(
        name: "Coordinators",
        uses: ["Bytes", "Model"],
        products: [.heapModule],
        tests: Tests(uses: ["TestSupport"])
    ),
    Module(
        name: "Keyspace",
        uses: ["Access", "Bytes", "KeyspaceModel", "Model"],
        products: [.dequeModule],
        tests: Tests(uses: ["KeyspaceWire", "TestSupport"])
    ),
    Module(
        name: "RaftCore",
        uses: ["Bytes", "Model"],
        products: [.dequeModule],
        tests: Tests(uses: ["TestSupport"])
    ),
    Module(
        name: "Streams",
        uses: ["Bytes", "Cryptography", "Model", "Records"],
        tests: Tests(uses: ["TestSupport"])
    ),
]

modules[.wire] = [
    Module(
        name: "CCodecs",
        libraries: [
            SystemLibrary(pkgConfig: "liblz4", apt: ["liblz4-dev"], brew: ["lz4"]),
            SystemLibrary(pkgConfig: "libzstd", apt: ["libzstd-dev"], brew: ["zstd"]),
            SystemLibrary(pkgConfig: "snappy", apt: ["libsnappy-dev"], brew: ["snappy"]),
            SystemLibrary(pkgConfig: "zlib", apt: ["zlib1g-dev"]),
        ]
    ),
    Module(
        name: "CServerLibraries",
        libraries: [
            SystemLibrary(pkgConfig: "expat", apt: ["libexpat1-dev"]),
            SystemLibrary(pkgConfig: "lua5.1", apt: ["liblua5.1-0-dev"]),
            SystemLibrary(pkgConfig: "yaml-0.1", apt: ["libyaml-dev"]),
        ]
    ),
    Module(
        name: "Compression",
        uses: ["Bytes", "CCodecs", "Records"],
        tests: Tests(uses: ["Streams"], excludes: ["Vectors"])
    ),
    Module(name: "DiagnosticReports", uses: ["Bytes", "JSON"]),
    Module(
        name: "EtcdWire",
        uses: ["Bytes", "JSON", "KeyspaceModel"],
        tests: Tests(uses: ["TestSupport"])
    ),
    Module(
        name: "HTTP2Wire",
        uses: ["Bytes"],
        tests: Tests(
            uses: ["TestSupport"],
            products: [.nioCore, .nioEmbedded, .nioHPACK, .nioHTTP2]
        )
    ),
    Module(
        name: "KafkaWire",
        uses: ["Bytes"],
        tests: Tests(uses: ["TestSupport"], excludes: ["Vectors"])
    ),
    Module(
        name: "KeyspaceWire",
        uses: ["Bytes", "Cryptography", "EtcdWire", "Keyspace", "KeyspaceModel", "Model"]
    ),
    Module(
        name: "PeerWire",
        uses: ["Bytes", "Model", "RaftCore"],
        tests: Tests(uses: ["TestSupport"])
    ),
    Module(name: "RESPWire", uses: ["Bytes"], tests: Tests()),
    Module(name: "SASLWire", uses: ["Bytes", "Cryptography"], tests: Tests()),
    Module(name: "TraceWire", uses: ["Bytes", "JSON", "Model"], tests: Tests()),
    Module(name: "YAML", uses: ["CServerLibraries", "JSON"], tests: Tests()),
]

modules[.platform] = [
    Module(name: "CCrash"),
    Module(name: "CPosix"),
    Module(name: "Files", tests: Tests()),
    Module(
        name: "GRPCServer",
        uses: ["Bytes", "HTTP2Wire"],
        products: [.nioCore, .nioHPACK, .nioHTTP2]
    ),
    Module(
        name: "ObjectStorage",
        uses: ["Bytes", "Cryptography", "Environment", "Files"],
        tests: Tests()
    ),
    Module(
        name: "OutboundHTTP",
        uses: ["Bytes", "Sockets", "UserInput"],
        products: [.asyncHTTPClient, .nioCore, .nioHTTP1, .nioSSL]
    ),
    Module(
        name: "PKI",
        uses: ["Files", "UserInput"],
        products: [.crypto, .cryptoExtras, .nioSSL, .swiftASN1, .x509]
    ),
    Module(
        name: "CloudStorage",
        uses: [
            "Bytes", "CServerLibraries", "Cryptography", "JSON", "ObjectStorage", "OutboundHTTP",
            "UserInput",
        ],
        products: [.crypto, .cryptoExtras, .nioHTTP1, .nioSSL],
        tests: Tests(products: [.nioCore, .nioPosix], excludes: ["Vectors"])
    ),
    Module(name: "Sockets", uses: ["Bytes", "Files"], products: [.nioCore, .nioPosix, .nioSSL]),
    Module(
        name: "SystemEnvironment",
        uses: ["Bytes", "CPosix", "Environment", "Files", "JSON", "Model"],
        products: [.dequeModule],
        tests: Tests()
    ),
    Module(
        name: "Transport",
        uses: ["Bytes", "Environment", "Model", "PeerWire", "Sockets"],
        products: [.dequeModule, .nioCore, .nioPosix, .nioSSL],
        tests: Tests()
    ),
    Module(name: "UserInput", uses: ["Bytes", "Files", "Model"]),
]

modules[.sdk] = [
    Module(
        name: "CQueryLibraries",
        libraries: [
            SystemLibrary(pkgConfig: "libpcre2-8", apt: ["libpcre2-dev"]),
            SystemLibrary(pkgConfig: "protobuf", apt: ["libprotobuf-dev", "libprotoc-dev"]),
            SystemLibrary(pkgConfig: "sqlite3", apt: ["libsqlite3-dev"]),
        ]
    ),
    Module(name: "CQueryShims", uses: ["CQueryLibraries"]),
    Module(
        name: "Client",
        uses: [
            "Bytes", "ClientCore", "Compression", "Coordination", "FlagModel", "JSON", "KafkaWire",
            "Model", "Records", "Resilience", "ServiceModel",
        ],
        products: [
            .coreMetrics, .dequeModule, .logging, .nioCore, .nioPosix, .serviceLifecycle, .tracing,
        ],
        tests: Tests(uses: ["TestSupport", "Testing"], products: [.inMemoryTracing])
    ),
    Module(
        name: "ClientCore",
        uses: [
            "Bytes", "Cryptography", "Environment", "EtcdWire", "HTTP2Wire", "JSON", "KafkaWire",
            "KeyspaceModel", "Model", "Records", "Resilience", "SASLWire", "Sockets",
        ],
        products: [.dequeModule, .nioCore, .nioHTTP1, .nioPosix, .nioSSL],
        tests: Tests(uses: ["Compression", "Streams"], products: [.nioEmbedded])
    ),
    Module(
        name: "Coordination",
        uses: [
            "Bytes", "ClientCore", "EtcdWire", "JSON", "KeyspaceModel", "Resilience", "Sockets",
        ],
        products: [.coreMetrics, .logging, .nioSSL, .serviceLifecycle, .tracing]
    ),
    Module(name: "FlagModel", uses: ["JSON"], tests: Tests()),
    Module(
        name: "Query",
        uses: [
            "Bytes", "CQueryShims", "Client", "ClientCore", "Compression", "JSON", "KafkaWire",
            "KeyspaceModel", "Model", "Records", "Resilience", "Schemas",
        ],
        products: [.nioPosix],
        tests: Tests()
    ),
    Module(
        name: "Resilience",
        uses: ["Environment"],
        products: [.coreMetrics, .logging],
        tests: Tests()
    ),
    Module(
        name: "Schemas",
        uses: ["Bytes", "CQueryLibraries", "CQueryShims", "JSON"],
        tests: Tests()
    ),
    Module(name: "ServiceModel", uses: ["Bytes"]),
]

modules[.engine] = [
    Module(
        name: "ClusterMetrics",
        uses: [
            "Bytes", "Controller", "Coordinators", "Groups", "Keyspace", "Model", "RaftCore",
            "Sessions", "Streams", "Telemetry",
        ],
        tests: Tests()
    ),
    Module(
        name: "ControlPlane",
        uses: [
            "Bytes", "Controller", "Cryptography", "Model", "PeerWire", "RaftCore", "Replication",
        ],
        tests: Tests()
    ),
    Module(
        name: "CoordinatorService",
        uses: [
            "Bytes", "Controller", "Coordinators", "Groups", "KafkaWire", "Model", "Sessions",
            "Streams",
        ],
        products: [.dequeModule],
        tests: Tests()
    ),
    Module(
        name: "Encryption",
        uses: ["Bytes", "Environment", "Journal"],
        products: [.crypto],
        tests: Tests(uses: ["Simulation", "TestSupport"])
    ),
    Module(
        name: "Groups",
        uses: [
            "Access", "Bytes", "ControlPlane", "Controller", "Coordinators", "Cryptography",
            "Environment", "EtcdWire", "Journal", "Keyspace", "KeyspaceModel", "KeyspaceService",
            "KeyspaceWire", "Model", "PartitionService", "PeerWire", "RaftCore", "Replication",
            "Segments", "Streams", "ValueFiles",
        ],
        products: [.dequeModule],
        tests: Tests(uses: ["SystemEnvironment", "TestSupport"])
    ),
    Module(
        name: "Journal",
        uses: ["Bytes", "Environment", "Model"],
        tests: Tests(uses: ["SystemEnvironment", "TestSupport"])
    ),
    Module(
        name: "KeyspaceService",
        uses: [
            "Access", "Bytes", "ControlPlane", "Controller", "Environment", "EtcdWire", "Journal",
            "Keyspace", "KeyspaceModel", "KeyspaceWire", "Model", "PeerWire", "RaftCore",
            "Replication", "ValueFiles",
        ],
        products: [.dequeModule]
    ),
    Module(
        name: "NodeRuntime",
        uses: [
            "Bytes", "ClusterMetrics", "Controller", "Environment", "Groups", "Model", "PeerWire",
            "RaftCore", "Sessions", "Telemetry",
        ],
        tests: Tests(uses: ["SystemEnvironment"])
    ),
    Module(
        name: "PartitionService",
        uses: [
            "Bytes", "ControlPlane", "Controller", "Environment", "Model", "PeerWire", "RaftCore",
            "Replication", "Segments", "Streams",
        ]
    ),
    Module(
        name: "Replication",
        uses: ["Bytes", "Environment", "Journal", "Model", "PeerWire", "RaftCore"],
        products: [.dequeModule, .heapModule],
        tests: Tests()
    ),
    Module(
        name: "Segments",
        uses: [
            "Bytes", "Compression", "Environment", "Journal", "Model", "Replication", "Streams",
        ],
        tests: Tests(uses: ["SystemEnvironment", "TestSupport"])
    ),
    Module(
        name: "Sessions",
        uses: [
            "Bytes", "Controller", "Cryptography", "Environment", "Files", "Groups", "Model",
            "Telemetry", "TraceWire",
        ],
        products: [.dequeModule],
        tests: Tests()
    ),
    Module(
        name: "SessionsNIO",
        uses: ["Bytes", "Controller", "Environment", "Model", "Sessions", "Transport"],
        products: [.dequeModule, .heapModule, .nioCore, .nioSSL],
        tests: Tests(products: [.nioEmbedded])
    ),
    Module(
        name: "Telemetry",
        uses: ["Controller", "Files", "Groups", "JSON", "Keyspace", "Model", "PeerWire"],
        products: [.logging],
        tests: Tests()
    ),
    Module(
        name: "Tiering",
        uses: [
            "Bytes", "Compression", "Controller", "Environment", "Groups", "Model", "Segments",
            "Sessions", "Streams", "Telemetry",
        ],
        products: [.crypto],
        tests: Tests(uses: ["TestSupport"])
    ),
    Module(
        name: "ValueFiles",
        uses: ["Bytes", "Compression", "Environment", "Journal", "Keyspace", "Model", "Records"],
        tests: Tests(uses: ["TestSupport"])
    ),
]

modules[.nodeAPI] = [
    Module(
        name: "APIKit",
        uses: [
            "Bytes", "ClientCore", "Controller", "Environment", "EtcdWire", "HTTPFront", "JSON",
            "KafkaWire", "Model", "NodeClient", "Resources", "Sessions",
        ],
        products: [.httpTypes, .hummingbird, .nioCore],
        tests: Tests()
    ),
    Module(
        name: "Administration",
        uses: [
            "Bytes", "CQueryLibraries", "Controller", "Coordinators", "Cryptography", "Environment",
            "EtcdWire", "Groups", "JSON", "KafkaWire", "Keyspace", "KeyspaceModel", "Model",
            "RaftCore", "Sessions", "Streams", "Tiering", "UserInput",
        ]
    ),
    Module(
        name: "Diagnostics",
        uses: [
            "Administration", "Bytes", "Compression", "Controller", "CoordinatorService",
            "Coordinators", "DiagnosticReports", "Doctor", "Environment", "Groups", "JSON",
            "KafkaWire", "Keyspace", "KeyspaceModel", "Model", "Sessions", "Streams", "Telemetry",
            "UserInput",
        ],
        products: [.dequeModule],
        tests: Tests(uses: ["NodeRuntime", "SystemEnvironment"])
    ),
    Module(
        name: "Doctor",
        uses: [
            "Bytes", "ClientCore", "Compression", "Controller", "DiagnosticReports", "EtcdWire",
            "KeyspaceModel", "Model", "Streams", "UserInput",
        ],
        tests: Tests()
    ),
    Module(
        name: "HTTPFront",
        uses: ["Bytes", "Controller", "Environment", "Sessions", "Transport"],
        products: [
            .httpTypes, .hummingbird, .hummingbirdCore, .logging, .nioCore, .nioHTTP1, .nioSSL,
        ],
        tests: Tests(products: [.nioPosix])
    ),
    Module(
        name: "Metering",
        uses: [
            "Bytes", "Controller", "Cryptography", "Environment", "Groups", "JSON", "Model",
            "Sessions", "Streams", "Telemetry",
        ],
        products: [.dequeModule],
        tests: Tests(uses: ["NodeRuntime", "SystemEnvironment"])
    ),
    Module(
        name: "NodeClient",
        uses: [
            "Administration", "Bytes", "ClientCore", "Controller", "Environment", "EtcdWire",
            "Groups", "KafkaWire", "KeyspaceModel", "Model", "NodeRuntime", "Sessions",
        ]
    ),
    Module(
        name: "NodeSettings",
        uses: ["Bytes", "Controller", "Groups", "Model", "Telemetry", "UserInput", "YAML"],
        tests: Tests()
    ),
    Module(
        name: "OIDC",
        uses: [
            "Bytes", "Controller", "Files", "JSON", "NodeSettings", "OutboundHTTP", "Sessions",
            "Telemetry",
        ],
        products: [.jwtKit, .nioHTTP1, .nioSSL],
        tests: Tests()
    ),
    Module(
        name: "OTLP",
        uses: [
            "Bytes", "Compression", "OutboundHTTP", "Sessions", "Streams", "Telemetry", "TraceWire",
            "UserInput",
        ],
        products: [.nioHTTP1, .nioSSL],
        tests: Tests()
    ),
    Module(
        name: "Resources",
        uses: [
            "Bytes", "ClientCore", "Controller", "DiagnosticReports", "Environment", "EtcdWire",
            "JSON", "KafkaWire", "KeyspaceModel", "Resilience", "UserInput",
        ],
        tests: Tests(uses: ["Checkers", "Keyspace"])
    ),
    Module(
        name: "SystemKeyspaces",
        uses: [
            "APIKit", "Administration", "Bytes", "ClientCore", "Controller", "Environment",
            "EtcdWire", "KeyspaceModel", "Model", "NodeClient", "Resilience", "Sessions",
        ]
    ),
]

modules[.features] = [
    Module(
        name: "Backup",
        uses: [
            "Bytes", "ClientCore", "Compression", "Controller", "Cryptography", "Environment",
            "EtcdWire", "Files", "JSON", "KafkaWire", "Keyspace", "KeyspaceModel", "KeyspaceWire",
            "Model", "ObjectStorage", "Resilience", "Resources", "Streams", "UserInput",
        ],
        products: [.crypto],
        tests: Tests(uses: ["TestSupport"])
    ),
    Module(
        name: "BackupService",
        uses: [
            "Administration", "Backup", "Bytes", "CacheStore", "ClientCore", "Compression",
            "Controller", "Coordinators", "Cryptography", "DiagnosticReports", "Environment",
            "EtcdWire", "Groups", "KafkaWire", "Keyspace", "KeyspaceModel", "KeyspaceWire", "Model",
            "NodeClient", "NodeRuntime", "ObjectStorage", "Resilience", "Resources", "Segments",
            "ServiceModel", "Sessions", "Streams", "Telemetry", "UserInput",
        ]
    ),
    Module(name: "CLua", uses: ["CServerLibraries"]),
    Module(
        name: "CacheScripts",
        uses: ["Bytes", "CLua", "Controller", "Model", "RESPWire", "Replication"],
        products: [.crypto],
        tests: Tests()
    ),
    Module(
        name: "CacheStore",
        uses: [
            "Bytes", "CacheScripts", "Controller", "Keyspace", "KeyspaceWire", "Model", "RESPWire",
        ],
        tests: Tests()
    ),
    Module(
        name: "Discovery",
        uses: [
            "APIKit", "Bytes", "ClientCore", "Controller", "EtcdWire", "HTTPFront", "JSON",
            "KeyspaceModel", "Model", "NodeClient", "Resilience", "Resources", "ServiceModel",
            "Sessions", "Sockets", "SystemKeyspaces", "Telemetry",
        ],
        products: [.dequeModule, .httpTypes, .hummingbird, .nioCore, .nioPosix],
        tests: Tests()
    ),
    Module(
        name: "EtcdSnapshot",
        uses: ["Bytes", "Cryptography", "EtcdWire", "KeyspaceModel", "KeyspaceWire"],
        tests: Tests()
    ),
    Module(
        name: "FeatureFlags",
        uses: [
            "APIKit", "Bytes", "ClientCore", "Controller", "Cryptography", "Environment",
            "EtcdWire", "FlagModel", "KeyspaceModel", "Resilience", "Resources", "Sessions",
            "SystemKeyspaces", "Telemetry",
        ],
        products: [.httpTypes, .hummingbird],
        tests: Tests()
    ),
    Module(
        name: "Mirroring",
        uses: [
            "Backup", "Bytes", "Client", "ClientCore", "Compression", "Controller", "Environment",
            "EtcdSnapshot", "EtcdWire", "JSON", "KafkaWire", "KeyspaceModel", "KeyspaceWire",
            "Model", "RESPWire", "Records", "Resilience", "Resources", "Streams",
            "SystemEnvironment", "UserInput",
        ],
        products: [.nioCore],
        tests: Tests(uses: ["Groups", "TestSupport"])
    ),
    Module(
        name: "QueryAPI",
        uses: [
            "APIKit", "Bytes", "ClientCore", "Controller", "EtcdWire", "KeyspaceModel",
            "NodeClient", "Query", "SchemaRegistry", "Schemas", "Sessions",
        ],
        products: [.httpTypes, .hummingbird]
    ),
    Module(
        name: "SchemaRegistry",
        uses: [
            "APIKit", "Bytes", "Controller", "Cryptography", "Environment", "Groups", "JSON",
            "KeyspaceModel", "Model", "NodeClient", "Resilience", "Schemas", "Sessions",
            "SystemKeyspaces",
        ],
        products: [.dequeModule, .httpTypes, .hummingbird],
        tests: Tests()
    ),
]

modules[.fronts] = [
    Module(
        name: "AdminAPI",
        uses: [
            "APIKit", "Administration", "Backup", "BackupService", "Bytes", "ClientCore",
            "Compression", "Controller", "Cryptography", "DiagnosticReports", "Doctor", "EtcdWire",
            "HTTPFront", "JSON", "KafkaWire", "KeyspaceModel", "Metering", "Model", "NodeClient",
            "Resources", "SchemaRegistry", "Sessions", "SessionsNIO", "Streams", "UserInput",
            "WebAssets", "YAML",
        ],
        products: [.httpTypes, .hummingbird, .nioCore, .nioSSL],
        excludes: ["openapi.yaml"],
        tests: Tests(uses: ["TestSupport"])
    ),
    Module(
        name: "CacheFront",
        uses: [
            "APIKit", "Administration", "Bytes", "CacheScripts", "CacheStore", "ClientCore",
            "ControlPlane", "Controller", "Environment", "EtcdWire", "Groups", "JSON", "Keyspace",
            "KeyspaceModel", "Model",
            "NodeClient", "NodeRuntime", "RESPWire", "Resilience", "Resources", "Sessions",
            "SystemKeyspaces", "Telemetry",
        ],
        products: [.httpTypes, .hummingbird]
    ),
    Module(
        name: "EtcdFront",
        uses: [
            "Access", "Administration", "Bytes", "Compression", "Controller", "Cryptography",
            "Environment", "EtcdWire", "Groups", "HTTP2Wire", "Keyspace", "KeyspaceModel", "Model",
            "RaftCore", "Records", "Sessions", "Telemetry", "TraceWire", "UserInput",
        ],
        products: [.dequeModule],
        tests: Tests(
            uses: ["EtcdHTTP", "NodeRuntime", "TestSupport"],
            products: [.nioCore, .nioEmbedded]
        )
    ),
    Module(
        name: "EtcdHTTP",
        uses: ["Bytes", "EtcdFront", "HTTP2Wire", "Sessions", "SessionsNIO", "Transport"],
        products: [.nioCore, .nioHTTP1]
    ),
    Module(
        name: "KafkaFront",
        uses: [
            "Administration", "Bytes", "ClientCore", "Compression", "Controller",
            "CoordinatorService", "Coordinators", "Cryptography", "Environment", "Groups",
            "KafkaWire", "Model", "NodeClient", "SASLWire", "Segments", "Sessions", "Streams",
            "Telemetry", "Tiering", "TraceWire", "UserInput",
        ],
        products: [.dequeModule],
        tests: Tests(uses: ["Checkers", "NodeRuntime", "SystemEnvironment"])
    ),
    Module(name: "WebAssets", excludes: ["console"]),
    Module(
        name: "XDSFront",
        uses: [
            "APIKit", "Bytes", "ClientCore", "Controller", "Discovery", "EtcdWire", "GRPCServer",
            "Groups", "HTTP2Wire", "HTTPFront", "KeyspaceModel", "Model", "PKI", "Sessions",
            "SystemKeyspaces", "Telemetry", "XDSProtocol",
        ],
        products: [.httpTypes, .hummingbird, .nioCore]
    ),
    Module(
        name: "XDSProtocol",
        uses: ["Bytes", "Controller", "EtcdWire", "JSON", "ServiceModel"],
        products: [.nioCore],
        tests: Tests()
    ),
]

modules[.server] = [
    Module(
        name: "Node",
        uses: [
            "APIKit", "AdminAPI", "Administration", "Backup", "BackupService", "Bytes", "CPosix",
            "CacheFront", "CacheStore", "ClientCore", "ClusterMetrics", "Controller",
            "Coordinators", "DiagnosticReports", "Diagnostics", "Discovery", "Encryption",
            "Environment", "EtcdFront", "EtcdHTTP", "EtcdWire", "FeatureFlags", "Files", "Groups",
            "HTTPFront", "JSON", "Journal", "KafkaFront", "Keyspace", "KeyspaceModel", "Metering",
            "Mirroring", "Model", "NodeClient", "NodeRuntime", "NodeSettings", "OIDC", "OTLP",
            "ObjectStorage", "OutboundHTTP", "PKI", "PeerWire", "QueryAPI", "RaftCore",
            "Resilience", "Resources", "CloudStorage", "SchemaRegistry", "Segments", "Sessions",
            "SessionsNIO", "Sockets", "Streams", "SystemEnvironment", "SystemKeyspaces",
            "Telemetry", "Tiering", "Transport", "XDSFront",
        ],
        products: [.httpTypes, .hummingbird, .nioCore, .nioHTTP1, .nioPosix, .nioSSL],
        tests: Tests()
    ),
    Module(
        name: "Testing",
        uses: [
            "Bytes", "Client", "ClientCore", "EtcdWire", "Files", "KafkaWire", "KeyspaceModel",
            "Model", "Node", "NodeSettings", "PKI",
        ],
        products: [.nioSSL],
        tests: Tests(products: [.logging])
    ),
]

modules[.verification] = [
    Module(name: "Checkers", uses: ["Bytes", "KeyspaceModel", "Model"], tests: Tests()),
    Module(
        name: "Simulation",
        uses: [
            "APIKit", "Access", "Administration", "Backup", "BackupService", "Bytes", "CacheFront",
            "CacheStore", "Checkers", "ClientCore", "Controller", "CoordinatorService",
            "Coordinators", "Cryptography", "Encryption", "Environment", "EtcdFront", "EtcdWire",
            "Files", "Groups", "HTTP2Wire", "HTTPFront", "JSON", "Journal", "KafkaFront",
            "KafkaWire", "Keyspace", "KeyspaceModel", "KeyspaceWire", "Model", "Node", "NodeClient",
            "NodeRuntime", "NodeSettings", "ObjectStorage", "PeerWire", "RESPWire", "RaftCore",
            "SchemaRegistry", "Segments", "Sessions", "Streams", "SystemEnvironment",
            "SystemKeyspaces", "Telemetry", "Tiering", "Transport", "UserInput",
        ],
        products: [.dequeModule, .httpTypes, .heapModule, .hummingbird, .nioCore],
        tests: Tests()
    ),
    Module(name: "TestSupport", uses: ["Bytes", "Environment"]),
]

modules[.tooling] = [
    Module(
        name: "AdminClient",
        uses: [
            "Backup", "ClientCore", "DiagnosticReports", "JSON", "ObjectStorage", "Resilience",
            "Resources", "Sockets",
            "UserInput",
        ],
        products: [.asyncHTTPClient, .nioCore, .nioHTTP1, .nioPosix, .nioSSL],
        tests: Tests()
    ),
    Module(
        name: "Kubernetes",
        uses: ["Files", "JSON", "OutboundHTTP", "Resilience", "YAML"],
        products: [.asyncHTTPClient, .logging, .nioCore, .nioHTTP1, .nioSSL],
        tests: Tests()
    ),
    Module(
        name: "OperatorCore",
        uses: ["JSON", "Kubernetes", "Resources"],
        products: [.crypto],
        tests: Tests()
    ),
    Module(
        name: "Workloads",
        uses: [
            "Bytes", "Client", "ClientCore", "EtcdWire", "HTTP2Wire", "KafkaWire", "KeyspaceModel",
            "Mirroring", "Model", "NodeSettings", "Records", "Streams",
        ],
        products: [.nioCore, .nioPosix],
        tests: Tests(products: [.nioEmbedded])
    ),
]

modules[.cli] = [
    Module(
        name: "BenchCommands",
        uses: [
            "Bytes", "CLISupport", "ClientCore", "EtcdWire", "KeyspaceModel", "Node",
            "NodeSettings", "Streams", "Workloads",
        ],
        products: [.argumentParser, .asyncHTTPClient, .nioCore, .nioHTTP1, .nioPosix, .nioSSL]
    ),
    Module(
        name: "CLISupport",
        uses: [
            "AdminClient", "Bytes", "Client", "ClientCore", "Controller", "EtcdWire", "Files",
            "JSON", "KafkaWire", "KeyspaceModel", "Mirroring", "PKI", "Resilience", "Resources",
            "Sockets", "UserInput", "YAML",
        ],
        products: [.argumentParser, .nioSSL]
    ),
    Module(
        name: "ClusterCommands",
        uses: [
            "AdminClient", "Administration", "Bytes", "CLISupport", "Client", "ClientCore",
            "Controller", "Cryptography", "DiagnosticReports", "Diagnostics", "Doctor",
            "Environment", "EtcdWire", "Files", "JSON", "KafkaWire", "KeyspaceModel", "Metering",
            "Model", "Node",
            "NodeSettings", "PKI", "Resources", "Sockets", "Streams", "SystemEnvironment",
            "Telemetry", "Transport", "UserInput",
        ],
        products: [.argumentParser, .nioCore, .nioPosix, .nioSSL]
    ),
    Module(
        name: "ServerCommands",
        uses: [
            "CCrash", "CLISupport", "ClientCore", "Files", "Groups", "Model", "Node",
            "NodeSettings", "SystemEnvironment", "Telemetry", "Workloads",
        ],
        products: [.argumentParser, .nioCore]
    ),
    Module(
        name: "ServiceCommands",
        uses: [
            "AdminClient", "Bytes", "CLISupport", "Client", "ClientCore", "Files", "FlagModel",
            "JSON", "KeyspaceModel", "Mirroring", "NodeSettings", "Resilience", "Resources",
            "ServiceModel", "UserInput", "XDSProtocol", "YAML",
        ],
        products: [.argumentParser, .nioCore, .nioPosix]
    ),
    Module(
        name: "StorageCommands",
        uses: [
            "AdminClient", "Backup", "BackupService", "Bytes", "CLISupport", "ClientCore",
            "Compression", "Controller", "Cryptography", "Encryption", "Environment",
            "EtcdSnapshot", "EtcdWire", "Files", "Groups", "JSON", "Journal", "KafkaWire",
            "Keyspace", "KeyspaceModel", "Model", "Node", "NodeSettings", "ObjectStorage",
            "RaftCore", "Resources", "Segments", "Streams", "SystemEnvironment", "Tiering",
            "UserInput",
        ],
        products: [.argumentParser]
    ),
    Module(
        name: "StreamCommands",
        uses: [
            "Bytes", "CLISupport", "Client", "ClientCore", "Compression", "Controller", "EtcdWire",
            "JSON", "KafkaWire", "KeyspaceModel", "Mirroring", "Model", "NodeSettings", "Query",
            "Resources", "Schemas", "Streams", "UserInput",
        ],
        products: [.argumentParser, .httpTypes, .hummingbird, .nioCore]
    ),
]

modules[.programs] = [
    Module(
        name: "HistoryCheck",
        uses: ["Bytes", "Checkers", "EtcdWire", "Files", "JSON", "KeyspaceModel"],
        products: [.argumentParser],
        tests: Tests()
    ),
    Module(
        name: "Martlet",
        uses: [
            "BenchCommands", "CLISupport", "ClusterCommands", "EtcdFront", "JSON", "Node",
            "ServerCommands", "ServiceCommands", "StorageCommands", "StreamCommands", "UserInput",
        ],
        products: [.argumentParser],
        tests: Tests(uses: ["OperatorCore", "TerraformProvider"])
    ),
    Module(
        name: "Operator",
        uses: [
            "AdminClient", "Backup", "ClientCore", "JSON", "Kubernetes", "OperatorCore", "PKI",
            "Resources", "Sockets", "UserInput",
        ],
        products: [.argumentParser, .httpTypes, .hummingbird, .logging, .nioSSL]
    ),
    Module(name: "SDKBenchmark", uses: ["Client", "Resilience"], products: [.argumentParser]),
    Module(
        name: "Simulator",
        uses: ["Controller", "Model", "Simulation"],
        products: [.argumentParser]
    ),
    Module(
        name: "TerraformProvider",
        uses: [
            "AdminClient", "Bytes", "ClientCore", "Controller", "EtcdWire", "Files", "GRPCServer",
            "HTTP2Wire", "JSON", "PKI", "Resilience", "Resources", "Sockets",
        ],
        products: [.nioCore, .nioPosix, .nioSSL],
        tests: Tests()
    ),
]

/// The library products.
let sdk = ["Client", "Coordination", "Query", "Resilience", "Testing"]

/// The programs that users install.
let shipped = ["Martlet", "Operator", "TerraformProvider"]

func fail(_ message: String) -> Never {
    print("error: \(message)")
    exit(1)
}

let all = Layer.allCases.flatMap { layer in
    modules[layer, default: []].map { (module: $0, layer: layer) }
}
let byName = Dictionary(uniqueKeysWithValues: all.map { ($0.module.name, $0) })

for (module, layer) in all {
    for (use, other) in module.uses.compactMap({ byName[$0] })
    where other != layer && !layer.importable.contains(other) {
        fail("\(module.name) (\(layer.rawValue)) must not use \(use.name) (\(other.rawValue))")
    }
}

/// Module names must be unique among all packages of a program that uses the SDK, so each has a prefix.
func targetName(of module: String) -> String { module == "Martlet" ? module : "Martlet" + module }

/// These modules and all that they use, however indirectly.
func closure(of names: [String]) -> Set<String> {
    var found = Set<String>()
    var open = names
    while let name = open.popLast() {
        guard let module = byName[name]?.module else { fail("there is no module \(name)") }
        if found.insert(name).inserted { open += module.uses }
    }
    return found
}

/// The dependencies of a target, including the modules that it uses indirectly.
///
/// A target is recompiled only for changes to what it names, and cross-module optimization inlines the
/// layout of types from further down, so a stale module would crash.
func edges(to names: [String], _ products: [ExternalProduct]) -> [Target.Dependency] {
    var edges = closure(of: names).sorted().map {
        Target.Dependency.target(name: targetName(of: $0))
    }
    for source in packages {
        for product in source.products where products.contains(product) {
            edges.append(.product(name: product.rawValue, package: source.name))
        }
    }
    return edges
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

/// The modules that a release build does not optimize, because they are off the data path (docs/design/building.md).
let unoptimized: Set = [
    "BenchCommands", "Kubernetes", "NodeSettings", "Operator", "OperatorCore", "PKI",
    "ServerCommands", "Simulator", "TerraformProvider", "Testing",
]

/// Under a sanitizer, optimizing takes longer than the run, but fuzzing needs fast byte readers.
let optimized =
    isSet("MARTLET_SANITIZED")
    ? ["Bytes", "JSON", "Records"] : Set(byName.keys).subtracting(unoptimized)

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
        products: [ExternalProduct] = [],
        isPlain: Bool = false,
        isOptimized: Bool = false
    ) -> Target {
        path = folder
        dependencies += edges(to: uses, products)
        swiftSettings = plainSettings + (isPlain ? [] : features.map { .enableUpcomingFeature($0) })
        if !isPlain, !isTest { swiftSettings?.append(keepsExecutorHops) }
        if !isDependency { swiftSettings?.append(releaseFlags(isOptimized: isOptimized)) }
        return self
    }
}

let used = closure(of: isDependency ? sdk : all.map(\.module.name))
let usedProducts = Set(used.flatMap { byName[$0]?.module.products ?? [] })
var products: [Product] = sdk.map(targetName).map { .library(name: $0, targets: [$0]) }
var targets: [Target] = []

/// Test targets by the name that selects them in `MARTLET_MODULES`.
var tests: [String: Target] = [:]

for (module, layer) in all where used.contains(module.name) {
    let name = targetName(of: module.name)
    let path = "Sources/\(layer.rawValue)/\(module.name)"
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
        let target: Target =
            layer == .programs ? .executableTarget(name: name) : .target(name: name)
        target.exclude = module.excludes
        let isOptimized = optimized.contains(module.name)
        targets.append(
            target.at(path, uses: module.uses, products: module.products, isOptimized: isOptimized)
        )
    }
    if layer == .programs {
        let isStatic = shipped.contains(module.name) && !isSet("MARTLET_SANITIZED")
        products.append(
            .executable(name: module.name, targets: [name] + (isStatic ? ["Shipping"] : []))
        )
    }
    if let needs = module.tests {
        tests[module.name] = Target.testTarget(name: "\(module.name)Tests", exclude: needs.excludes)
            .at(
                "Tests/Unit/\(module.name)Tests",
                uses: [module.name] + needs.uses,
                products: module.products + needs.products
            )
    }
}

if !isDependency {
    let services: [ExternalProduct] = [.logging, .serviceLifecycle]
    let fuzzed = ["ClusterCommands", "StreamCommands", "TestSupport"]
    let fuzzing: [ExternalProduct] = [.argumentParser, .nioCore, .nioEmbedded]
    let live: [ExternalProduct] = [.crypto, .nioCore, .nioPosix]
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
            .at("Tests/Fuzz/Program", uses: ["Bytes"])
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
