// swift-tools-version: 6.2
import Foundation
import PackageDescription

// The architecture: every module, its layer, and what it may use. An edge that does not point down
// stops the build. Tests/Tidy holds each `import` to this table.

enum Layer: Int { case base, core, wire, host, client, fronts, server, verification, programs }

struct Module {
    var name: String
    var layer: Layer
    var uses: [String] = []
    var packages: [Target.Dependency] = []
    var isC = false
    /// Whether it is headers of the system alone; `libraries` are then of those who use it.
    var isSystem = false
    /// The system's libraries; `make build` links their static archives.
    var libraries: [String] = []
    /// What its tests use beyond the module itself and what it uses.
    var testUses: [String] = []
    var testPackages: [Target.Dependency] = []
    /// Folders beside its tests with what they read.
    var testVectors: [String] = []
    var hasTests = true
    /// Files and folders among its sources that are not compiled.
    var excluded: [String] = []

    var target: String { targetName(of: name) }

    var folder: String { "\(layer)".prefix(1).uppercased() + "\(layer)".dropFirst() }
}

/// The name under which a module is imported.
///
/// Module names must be unique among all packages of a program that uses the SDK, so each has a prefix.
func targetName(of module: String) -> String { module == "Martlet" ? module : "Martlet" + module }

let nioCore = Target.Dependency.product(name: "NIOCore", package: "swift-nio")
let nioPosix = Target.Dependency.product(name: "NIOPosix", package: "swift-nio")
let nioEmbedded = Target.Dependency.product(name: "NIOEmbedded", package: "swift-nio")
let nioHTTP1 = Target.Dependency.product(name: "NIOHTTP1", package: "swift-nio")
let nioSSL = Target.Dependency.product(name: "NIOSSL", package: "swift-nio-ssl")
let nioHTTP2 = Target.Dependency.product(name: "NIOHTTP2", package: "swift-nio-http2")
let nioHPACK = Target.Dependency.product(name: "NIOHPACK", package: "swift-nio-http2")
let protobuf = Target.Dependency.product(name: "SwiftProtobuf", package: "swift-protobuf")
let crypto = Target.Dependency.product(name: "Crypto", package: "swift-crypto")
let cryptoExtras = Target.Dependency.product(name: "CryptoExtras", package: "swift-crypto")
let logging = Target.Dependency.product(name: "Logging", package: "swift-log")
let coreMetrics = Target.Dependency.product(name: "CoreMetrics", package: "swift-metrics")
let tracing = Target.Dependency.product(name: "Tracing", package: "swift-distributed-tracing")
let inMemoryTracing = Target.Dependency.product(
    name: "InMemoryTracing",
    package: "swift-distributed-tracing"
)
let serviceLifecycle = Target.Dependency.product(
    name: "ServiceLifecycle",
    package: "swift-service-lifecycle"
)
let deque = Target.Dependency.product(name: "DequeModule", package: "swift-collections")
let heap = Target.Dependency.product(name: "HeapModule", package: "swift-collections")
let hummingbird = Target.Dependency.product(name: "Hummingbird", package: "hummingbird")
let hummingbirdCore = Target.Dependency.product(name: "HummingbirdCore", package: "hummingbird")
let httpTypes = Target.Dependency.product(name: "HTTPTypes", package: "swift-http-types")
let x509 = Target.Dependency.product(name: "X509", package: "swift-certificates")
let asn1 = Target.Dependency.product(name: "SwiftASN1", package: "swift-asn1")
let jwtKit = Target.Dependency.product(name: "JWTKit", package: "jwt-kit")
let httpClient = Target.Dependency.product(name: "AsyncHTTPClient", package: "async-http-client")
let argumentParser = Target.Dependency.product(
    name: "ArgumentParser",
    package: "swift-argument-parser"
)

let modules: [Module] = [
    Module(name: "Model", layer: .base),
    Module(name: "CChecksum", layer: .base, isC: true, hasTests: false),
    Module(name: "Bytes", layer: .base, uses: ["CChecksum"]),
    Module(name: "Environment", layer: .base, uses: ["Bytes", "Model"], hasTests: false),
    Module(name: "KeyspaceModel", layer: .base, uses: ["Bytes"], hasTests: false),
    Module(name: "Records", layer: .base, uses: ["Bytes", "Model"], hasTests: false),
    Module(name: "Digests", layer: .base, uses: ["Bytes"], packages: [crypto, cryptoExtras]),
    Module(name: "Credentials", layer: .base, uses: ["Bytes", "Digests"]),
    Module(name: "JSONSyntax", layer: .base, hasTests: false),

    Module(name: "RaftCore", layer: .core, uses: ["Bytes", "Model"], packages: [deque]),
    Module(name: "Access", layer: .core, uses: ["Bytes", "KeyspaceModel", "Model"]),
    Module(
        name: "Keyspace",
        layer: .core,
        uses: ["Access", "Bytes", "KeyspaceModel", "Model"],
        packages: [deque]
    ),
    Module(name: "Controller", layer: .core, uses: ["Bytes", "Credentials", "Model"]),
    Module(name: "Coordinators", layer: .core, uses: ["Bytes", "Model"], packages: [heap]),
    Module(name: "Streams", layer: .core, uses: ["Bytes", "Digests", "Model", "Records"]),

    Module(
        name: "HTTP2Wire",
        layer: .wire,
        uses: ["Bytes"],
        testPackages: [
            nioHPACK, nioHTTP2, nioEmbedded, nioCore,
        ]
    ),
    Module(
        name: "EtcdWire",
        layer: .wire,
        uses: ["Bytes", "KeyspaceModel"],
        testPackages: [protobuf]
    ),
    Module(
        name: "KeyspaceWire",
        layer: .wire,
        uses: ["Bytes", "Digests", "EtcdWire", "Keyspace", "KeyspaceModel", "Model"],
        hasTests: false
    ),
    Module(name: "KafkaWire", layer: .wire, uses: ["Bytes"], testVectors: ["Vectors"]),
    Module(name: "SASLWire", layer: .wire, uses: ["Bytes", "Credentials"]),
    Module(name: "RESPWire", layer: .wire, uses: ["Bytes"]),
    Module(name: "DNSWire", layer: .wire, uses: ["Bytes"], hasTests: false),
    Module(name: "PeerWire", layer: .wire, uses: ["Bytes", "Model", "RaftCore"]),
    Module(name: "TraceWire", layer: .wire, uses: ["Bytes", "Model"]),
    Module(name: "XDSWire", layer: .wire, uses: ["Bytes", "EtcdWire"], hasTests: false),
    Module(name: "DiagnosticReports", layer: .wire, uses: ["Bytes"], hasTests: false),
    Module(name: "CCodecs", layer: .wire, isC: true, isSystem: true, hasTests: false),
    Module(
        name: "Compression",
        layer: .wire,
        uses: ["Bytes", "CCodecs", "Records"],
        libraries: ["lz4", "snappy", "z", "zstd"],
        testUses: ["Model", "Streams"],
        testVectors: ["Vectors"]
    ),
    Module(name: "CYAML", layer: .wire, isC: true, isSystem: true, hasTests: false),
    Module(name: "YAML", layer: .wire, uses: ["CYAML"], libraries: ["yaml"]),
    Module(name: "CExpat", layer: .wire, isC: true, isSystem: true, hasTests: false),
    Module(
        name: "XML",
        layer: .wire,
        uses: ["Bytes", "CExpat"],
        libraries: ["expat"],
        hasTests: false
    ),

    Module(
        name: "Journal",
        layer: .host,
        uses: ["Bytes", "Environment", "Model"],
        testUses: ["SystemEnvironment"]
    ),
    Module(
        name: "Segments",
        layer: .host,
        uses: ["Bytes", "Compression", "Environment", "Model", "Streams"],
        testUses: ["SystemEnvironment"]
    ),
    Module(
        name: "Encryption",
        layer: .host,
        uses: ["Bytes", "Environment", "Journal"],
        packages: [crypto],
        testUses: ["Model", "Segments", "Simulation", "Streams"]
    ),
    Module(
        name: "Replication",
        layer: .host,
        uses: ["Bytes", "Environment", "Journal", "Model", "PeerWire", "RaftCore"]
    ),
    Module(
        name: "ControlPlane",
        layer: .host,
        uses: [
            "Bytes", "Controller", "Credentials", "Model", "PeerWire", "RaftCore", "Replication",
        ]
    ),
    Module(
        name: "KeyspaceService",
        layer: .host,
        uses: [
            "Access", "Bytes", "EtcdWire", "Keyspace", "KeyspaceModel", "Model", "RaftCore",
            "Replication",
        ],
        hasTests: false
    ),
    Module(
        name: "PartitionService",
        layer: .host,
        uses: [
            "Bytes", "ControlPlane", "Environment", "Model", "RaftCore", "Replication", "Segments",
            "Streams",
        ],
        hasTests: false
    ),
    Module(
        name: "Groups",
        layer: .host,
        uses: [
            "Access", "Bytes", "ControlPlane", "Controller", "Coordinators", "Credentials",
            "Digests", "Environment",
            "EtcdWire",
            "Journal", "Keyspace", "KeyspaceModel", "KeyspaceService", "KeyspaceWire", "Model",
            "PartitionService",
            "PeerWire", "RaftCore", "Replication", "Segments",
            "Streams",
        ],
        packages: [deque],
        testUses: ["SystemEnvironment"]
    ),
    Module(name: "JSON", layer: .host, uses: ["YAML"], hasTests: false),
    Module(name: "CacheStore", layer: .host, uses: ["Bytes", "Controller", "Model", "RESPWire"]),
    Module(name: "CPCRE2", layer: .host, isC: true, isSystem: true, hasTests: false),
    Module(name: "CProtobuf", layer: .host, isC: true, hasTests: false),
    Module(
        name: "Schemas",
        layer: .host,
        uses: ["Bytes", "CPCRE2", "CProtobuf", "JSONSyntax"],
        libraries: ["pcre2-8", "protobuf"]
    ),
    Module(name: "ObjectStorage", layer: .host, uses: ["Bytes", "Digests"]),
    Module(name: "Bcrypt", layer: .host, uses: ["Bytes", "Credentials", "KeyspaceModel"]),
    Module(
        name: "EtcdSnapshot",
        layer: .host,
        uses: ["Bcrypt", "Bytes", "Digests", "EtcdWire", "KeyspaceModel", "KeyspaceWire"],
        testUses: ["Keyspace", "Model"]
    ),
    Module(name: "CPosix", layer: .host, isC: true, hasTests: false),
    Module(
        name: "SystemEnvironment",
        layer: .host,
        uses: ["Bytes", "CPosix", "Environment", "Model"],
        packages: [deque]
    ),
    Module(name: "PKI", layer: .host, packages: [asn1, crypto, x509], hasTests: false),
    Module(
        name: "GRPCServer",
        layer: .host,
        uses: ["Bytes", "HTTP2Wire"],
        packages: [nioCore, nioHPACK, nioHTTP2],
        hasTests: false
    ),
    Module(name: "Sockets", layer: .host, packages: [nioCore, nioPosix], hasTests: false),
    Module(
        name: "Transport",
        layer: .host,
        uses: ["Bytes", "Environment", "Model", "PeerWire", "Sockets"],
        packages: [deque, nioCore, nioPosix, nioSSL]
    ),

    Module(
        name: "Telemetry",
        layer: .host,
        uses: ["Controller", "Groups", "Keyspace", "Model", "PeerWire"],
        packages: [logging],
        testUses: ["Bytes", "EtcdWire", "KeyspaceModel", "RaftCore"]
    ),
    Module(
        name: "Sessions",
        layer: .host,
        uses: [
            "Bytes", "Controller", "Credentials", "Digests", "Environment", "Groups", "Model",
            "Telemetry", "TraceWire",
        ],
        packages: [deque]
    ),
    Module(
        name: "CoordinatorService",
        layer: .host,
        uses: [
            "Bytes", "Controller", "Coordinators", "Groups", "KafkaWire", "Model", "Sessions",
            "Streams",
        ],
        packages: [deque]
    ),
    Module(
        name: "Tiering",
        layer: .host,
        uses: [
            "Bytes", "Compression", "Controller", "Environment", "Groups", "Model", "Segments",
            "Sessions", "Streams", "Telemetry",
        ],
        packages: [crypto]
    ),
    Module(
        name: "Metering",
        layer: .host,
        uses: [
            "Bytes", "Controller", "Digests", "Environment", "Groups", "Model", "Sessions",
            "Streams",
            "Telemetry",
        ],
        packages: [deque],
        testUses: ["Journal", "NodeRuntime", "SystemEnvironment"]
    ),
    Module(
        name: "Diagnostics",
        layer: .host,
        uses: [
            "Bytes", "Compression", "Controller", "DiagnosticReports", "Environment", "Groups",
            "KeyspaceModel", "Model", "Sessions", "Streams", "Telemetry",
        ],
        packages: [deque],
        testUses: ["NodeRuntime", "PeerWire", "SystemEnvironment"]
    ),
    Module(
        name: "SessionsNIO",
        layer: .host,
        uses: ["Bytes", "Environment", "Sessions", "Transport"],
        packages: [nioCore],
        testPackages: [nioEmbedded]
    ),
    Module(
        name: "ClusterMetrics",
        layer: .host,
        uses: [
            "Bytes", "Controller", "Coordinators", "Groups", "Keyspace", "Model", "RaftCore",
            "Sessions", "Streams", "Telemetry",
        ]
    ),
    Module(
        name: "NodeRuntime",
        layer: .host,
        uses: [
            "Bytes", "ClusterMetrics", "Controller", "Environment", "Groups", "Model", "PeerWire",
            "RaftCore", "Sessions", "Telemetry",
        ],
        testUses: ["Journal", "SystemEnvironment"]
    ),
    Module(
        name: "NodeSettings",
        layer: .host,
        uses: ["Bytes", "Controller", "Groups", "Model", "Telemetry", "YAML"]
    ),

    Module(
        name: "OIDC",
        layer: .host,
        uses: ["NodeSettings", "Sessions", "Telemetry", "Transport"],
        packages: [httpClient, jwtKit, nioCore, nioHTTP1, nioSSL]
    ),

    Module(
        name: "S3Storage",
        layer: .host,
        uses: ["Bytes", "Digests", "NodeSettings", "ObjectStorage", "Transport", "XML"],
        packages: [crypto, httpClient, nioCore, nioHTTP1, nioSSL],
        testPackages: [nioPosix],
        testVectors: ["Vectors"]
    ),

    Module(
        name: "OTLP",
        layer: .host,
        uses: [
            "Bytes", "Compression", "Sessions", "Streams", "Telemetry", "TraceWire", "Transport",
        ],
        packages: [httpClient, nioCore, nioHTTP1, nioSSL],
        testUses: ["Model"]
    ),

    Module(
        name: "EtcdFront",
        layer: .fronts,
        uses: [
            "Access", "Bcrypt", "Bytes", "Controller", "Credentials", "Digests", "Environment",
            "EtcdWire", "Groups", "HTTP2Wire", "Keyspace", "KeyspaceModel", "Model", "RaftCore",
            "Sessions",
            "Telemetry", "TraceWire",
        ],
        packages: [deque],
        testUses: ["EtcdHTTP", "NodeRuntime", "PeerWire"],
        testPackages: [nioCore, nioEmbedded]
    ),
    Module(
        name: "EtcdHTTP",
        layer: .fronts,
        uses: ["EtcdFront", "HTTP2Wire", "SessionsNIO", "Transport"],
        packages: [nioCore, nioHTTP1],
        hasTests: false
    ),

    Module(
        name: "KafkaFront",
        layer: .fronts,
        uses: [
            "Bytes", "Compression", "Controller", "CoordinatorService", "Coordinators",
            "Credentials", "Environment", "Groups", "KafkaWire", "Model", "SASLWire", "Sessions",
            "Streams", "Telemetry", "Tiering", "TraceWire",
        ],
        packages: [deque],
        testUses: ["Checkers", "Journal", "NodeRuntime", "SystemEnvironment"]
    ),

    Module(
        name: "HTTPFront",
        layer: .fronts,
        uses: ["Transport"],
        packages: [httpTypes, hummingbird, hummingbirdCore, logging, nioCore, nioHTTP1],
        testPackages: [nioPosix]
    ),

    Module(
        name: "NodeClient",
        layer: .fronts,
        uses: [
            "Bytes", "ClientCore", "Controller", "Environment", "EtcdFront", "Groups", "KafkaFront",
            "KafkaWire", "Model", "NodeRuntime", "Sessions", "SessionsNIO", "Sockets",
        ],
        packages: [nioCore, nioPosix],
        hasTests: false
    ),
    Module(
        name: "CacheFront",
        layer: .fronts,
        uses: [
            "APIKit", "Bytes", "CacheStore", "ClientCore", "Controller", "Credentials",
            "Environment", "EtcdWire", "Groups", "KeyspaceModel", "Model", "NodeClient",
            "NodeRuntime", "RESPWire", "Sessions", "SystemKeyspaces", "Telemetry",
        ],
        packages: [httpTypes, hummingbird],
        hasTests: false
    ),
    Module(
        name: "Discovery",
        layer: .fronts,
        uses: [
            "APIKit", "Bytes", "ClientCore", "Controller", "DNSWire", "EtcdWire", "KeyspaceModel",
            "NodeClient", "ServiceModel", "Sessions", "SystemKeyspaces", "Telemetry",
        ],
        packages: [httpTypes, hummingbird, nioCore, nioPosix]
    ),
    Module(
        name: "XDSProtocol",
        layer: .fronts,
        uses: ["Bytes", "Controller", "EtcdWire", "JSON", "ServiceModel", "XDSWire"],
        packages: [nioCore]
    ),
    Module(
        name: "XDSFront",
        layer: .fronts,
        uses: [
            "APIKit", "Bytes", "ClientCore", "Controller", "Discovery", "EtcdWire", "GRPCServer",
            "Groups", "HTTP2Wire", "HTTPFront", "KeyspaceModel", "Model", "PKI", "ServiceModel",
            "Sessions", "SystemKeyspaces", "Telemetry", "XDSProtocol",
        ],
        packages: [httpTypes, hummingbird, nioCore],
        hasTests: false
    ),
    Module(
        name: "BackupService",
        layer: .fronts,
        uses: [
            "Backup", "Bytes", "ClientCore", "Controller", "CoordinatorService", "Credentials",
            "EtcdWire", "Groups", "KafkaFront", "KafkaWire", "KeyspaceModel", "Model", "NodeClient",
            "NodeRuntime", "ObjectStorage", "ServiceModel", "Sessions", "Streams", "Telemetry",
        ],
        hasTests: false
    ),
    Module(
        name: "APIKit",
        layer: .fronts,
        uses: [
            "Bytes", "ClientCore", "Controller", "Credentials", "Digests", "EtcdWire", "HTTPFront",
            "JSON", "KafkaWire", "KeyspaceModel", "Model", "NodeClient", "Resources", "Sessions",
        ],
        packages: [httpTypes, hummingbird, nioCore]
    ),
    Module(
        name: "SystemKeyspaces",
        layer: .fronts,
        uses: [
            "APIKit", "Bytes", "ClientCore", "Controller", "EtcdWire", "KeyspaceModel", "Model",
            "NodeClient", "Sessions",
        ],
        hasTests: false
    ),
    Module(
        name: "FeatureFlags",
        layer: .fronts,
        uses: [
            "APIKit", "Bytes", "ClientCore", "Controller", "Digests", "EtcdWire", "FlagModel",
            "KeyspaceModel", "Sessions", "SystemKeyspaces", "Telemetry",
        ],
        packages: [httpTypes, hummingbird]
    ),
    Module(
        name: "QueryAPI",
        layer: .fronts,
        uses: [
            "APIKit", "Bytes", "ClientCore", "Controller", "EtcdWire", "KeyspaceModel",
            "NodeClient", "Query", "SchemaRegistry", "Schemas",
        ],
        packages: [httpTypes, hummingbird],
        hasTests: false
    ),
    Module(
        name: "SchemaRegistry",
        layer: .fronts,
        uses: [
            "APIKit", "Bytes", "Client", "ClientCore", "Controller", "Digests", "EtcdWire", "JSON",
            "KeyspaceModel", "NodeClient", "Schemas", "Sessions", "SystemKeyspaces",
        ],
        packages: [deque, httpTypes, hummingbird],
        testUses: ["Keyspace"]
    ),
    Module(name: "WebAssets", layer: .fronts, isC: true, hasTests: false, excluded: ["console"]),
    Module(
        name: "AdminAPI",
        layer: .fronts,
        uses: [
            "APIKit", "Backup", "BackupService",
            "Bytes", "Client", "ClientCore", "Controller", "Credentials", "Digests", "EtcdWire",
            "DiagnosticReports", "Doctor", "HTTPFront", "JSON",
            "KafkaWire", "KeyspaceModel", "Metering", "Model", "NodeClient", "Resources",
            "Sessions",
            "Streams", "WebAssets", "YAML",
            "SchemaRegistry",
        ],
        packages: [httpTypes, hummingbird, nioCore],
        testPackages: [nioPosix],
        excluded: ["openapi.yaml"]
    ),

    Module(
        name: "Mirroring",
        layer: .client,
        uses: [
            "Bytes", "Client", "ClientCore", "Compression", "EtcdWire", "KafkaWire",
            "KeyspaceModel", "Model", "Resilience", "Streams",
        ],
        testUses: ["Groups", "Keyspace"]
    ),
    Module(
        name: "Backup",
        layer: .client,
        uses: [
            "Bytes", "ClientCore", "Controller", "Digests", "EtcdWire", "KafkaWire",
            "KeyspaceModel",
            "KeyspaceWire", "Model", "ObjectStorage", "Streams",
        ],
        packages: [crypto]
    ),
    Module(name: "FlagModel", layer: .client, uses: ["JSONSyntax"]),
    Module(name: "Resilience", layer: .client, packages: [coreMetrics, logging]),
    Module(name: "ServiceModel", layer: .client, hasTests: false),
    Module(name: "Resources", layer: .client, uses: ["ClientCore", "Controller", "KeyspaceModel"]),
    Module(
        name: "AdminClient",
        layer: .client,
        uses: ["Backup", "ClientCore", "ObjectStorage", "Resources", "Transport"],
        packages: [httpClient, nioCore, nioHTTP1, nioPosix, nioSSL]
    ),
    Module(
        name: "ClientCore",
        layer: .client,
        uses: [
            "Bytes", "Compression", "Credentials", "EtcdWire", "HTTP2Wire", "KafkaWire",
            "KeyspaceModel", "Model", "Records", "SASLWire", "Sockets",
        ],
        packages: [deque, nioCore, nioHTTP1, nioPosix, nioSSL],
        testPackages: [nioEmbedded]
    ),
    Module(
        name: "Client",
        layer: .client,
        uses: [
            "Bytes", "ClientCore", "Compression", "EtcdWire", "KafkaWire", "KeyspaceModel", "Model",
            "Records", "Resilience", "ServiceModel",
            "FlagModel",
        ],
        packages: [
            coreMetrics, deque, logging, nioCore, nioPosix, nioSSL, serviceLifecycle, tracing,
        ],
        testUses: ["Query", "Testing"],
        testPackages: [inMemoryTracing]
    ),
    Module(name: "CSQLite", layer: .client, isC: true, hasTests: false),
    Module(
        name: "Query",
        layer: .client,
        uses: [
            "Bytes", "CSQLite", "Client", "ClientCore", "Compression", "KafkaWire", "KeyspaceModel",
            "Model", "Records", "SchemaDecoding", "Schemas",
        ],
        packages: [nioPosix],
        libraries: ["sqlite3"]
    ),
    Module(name: "SchemaDecoding", layer: .client, uses: ["Client", "Schemas"], hasTests: false),
    Module(
        name: "Kubernetes",
        layer: .client,
        uses: ["JSON", "Resilience", "YAML"],
        packages: [httpClient, logging, nioCore, nioHTTP1, nioSSL]
    ),
    Module(
        name: "OperatorCore",
        layer: .client,
        uses: ["JSON", "Kubernetes", "Resources"],
        packages: [crypto]
    ),
    Module(
        name: "Doctor",
        layer: .client,
        uses: [
            "Bytes", "ClientCore", "Compression", "DiagnosticReports", "EtcdWire", "KeyspaceModel",
            "Model", "Streams",
        ]
    ),
    Module(
        name: "Workloads",
        layer: .client,
        uses: [
            "Bytes", "Client", "ClientCore", "EtcdWire", "KafkaWire", "KeyspaceModel", "Model",
            "NodeSettings", "Streams",
        ]
    ),

    Module(
        name: "Node",
        layer: .server,
        uses: [
            "FeatureFlags",
            "AdminAPI", "Backup", "BackupService", "Bytes", "ClientCore", "ClusterMetrics",
            "Controller", "DiagnosticReports", "Diagnostics", "Encryption", "Environment",
            "Discovery", "XDSFront",
            "EtcdFront", "EtcdHTTP", "EtcdWire", "Groups", "HTTPFront", "Journal", "KafkaFront",
            "Keyspace", "KeyspaceModel", "Metering", "Model", "NodeClient", "NodeRuntime",
            "NodeSettings", "OIDC", "OTLP", "ObjectStorage", "PeerWire", "RaftCore", "S3Storage",
            "Segments", "Sessions", "SessionsNIO", "SystemEnvironment", "Telemetry", "Tiering",
            "Transport",
            "APIKit", "SystemKeyspaces",
            "CacheFront", "CacheStore",
            "QueryAPI",
            "SchemaRegistry",
        ],
        packages: [httpClient, httpTypes, hummingbird, nioCore, nioHTTP1, nioPosix, nioSSL]
    ),
    Module(
        name: "Testing",
        layer: .server,
        uses: [
            "Bytes", "Client", "ClientCore", "EtcdWire", "KafkaWire", "KeyspaceModel", "Model",
            "Node", "NodeSettings", "PKI",
        ],
        packages: [nioSSL],
        testPackages: [logging]
    ),

    Module(
        name: "Checkers",
        layer: .verification,
        uses: ["Bytes", "KeyspaceModel", "Model"]
    ),
    Module(
        name: "Simulation",
        layer: .verification,
        uses: [
            "Access", "Bytes", "Checkers", "Controller", "CoordinatorService", "Coordinators",
            "Credentials", "Environment", "EtcdFront", "EtcdWire", "Groups", "HTTP2Wire", "Journal",
            "KafkaFront",
            "KafkaWire", "Keyspace", "KeyspaceModel", "Model", "NodeRuntime", "PeerWire",
            "RaftCore",
            "Segments", "Sessions", "Streams", "Tiering",
        ],
        packages: [deque, heap]
    ),

    Module(
        name: "Martlet",
        layer: .programs,
        uses: [
            "Backup", "BackupService",
            "Bytes", "Client", "ClientCore", "ClusterMetrics", "Digests", "HTTPFront",
            "NodeSettings",
            "Controller", "Credentials",
            "Encryption", "Environment",
            "DiagnosticReports", "Diagnostics", "Doctor",
            "Bcrypt", "EtcdFront", "EtcdHTTP", "EtcdSnapshot", "EtcdWire",
            "Groups", "Journal", "KafkaFront", "KafkaWire", "Keyspace", "KeyspaceModel", "Model",
            "PeerWire", "RaftCore", "Segments", "Streams", "SystemEnvironment", "Telemetry",
            "AdminAPI", "Metering", "NodeClient", "NodeRuntime", "OIDC", "OTLP", "PKI", "Resources",
            "Sessions", "SessionsNIO", "Tiering", "Transport", "Workloads", "YAML",
            "JSON", "ServiceModel", "XDSProtocol",
            "ObjectStorage", "S3Storage",
            "AdminClient", "Mirroring", "Node", "Resilience",
            "FlagModel",
            "Query",
            "SchemaDecoding", "Schemas",
        ],
        packages: [
            argumentParser, httpClient, httpTypes, hummingbird, nioCore, nioHTTP1, nioPosix, nioSSL,
        ]
    ),
    Module(
        name: "Operator",
        layer: .programs,
        uses: [
            "AdminClient", "Backup", "ClientCore", "JSON", "Kubernetes", "OperatorCore", "PKI",
            "Resources",
        ],
        packages: [argumentParser, httpTypes, hummingbird, logging, nioSSL],
        hasTests: false
    ),
    Module(
        name: "TerraformProvider",
        layer: .programs,
        uses: [
            "AdminClient", "Bytes", "ClientCore", "Controller", "EtcdWire", "GRPCServer",
            "HTTP2Wire", "PKI", "Resources", "Transport",
        ],
        packages: [nioCore, nioPosix, nioSSL]
    ),
    Module(
        name: "Simulator",
        layer: .programs,
        uses: ["Checkers", "Controller", "Model", "Simulation"],
        packages: [argumentParser],
        hasTests: false
    ),
    Module(
        name: "HistoryCheck",
        layer: .programs,
        uses: ["Bytes", "Checkers", "EtcdWire", "KeyspaceModel"],
        packages: [argumentParser]
    ),
    Module(
        name: "SDKBenchmark",
        layer: .programs,
        uses: ["Client", "Resilience"],
        packages: [argumentParser],
        hasTests: false
    ),
    Module(
        name: "GenerateEtcdWire",
        layer: .programs,
        hasTests: false
    ),
    Module(name: "GenerateKafkaWire", layer: .programs, hasTests: false),
]

let byName = Dictionary(uniqueKeysWithValues: modules.map { ($0.name, $0) })

for module in modules {
    for use in module.uses where (byName[use]?.layer.rawValue ?? .max) > module.layer.rawValue {
        print("error: \(module.name) (\(module.layer)) must not use \(use): it is not below")
        fatalError("Package.swift: an edge points up")
    }
}

/// The modules that other packages can use, each as a library product.
let sdk = ["Client", "Query", "Resilience", "Testing"]

/// The programs in Examples, which use only the SDK's public API.
let examples = ["LeaderElectedJob", "LiveConfiguration", "OrderPipeline"]

/// Whether SwiftPM reads this manifest for another package: from a git tag, or in its own checkout.
///
/// Such a package gets the SDK alone. The variables below, warnings as errors, and the dependencies of
/// our programs and tests do not apply to it.
let isDependency =
    Context.packageDirectory == "/"
    || URL(fileURLWithPath: Context.packageDirectory).pathComponents.dropLast().last == "checkouts"
        && FileManager.default.fileExists(atPath: Context.packageDirectory + "/../../repositories")

let environment = isDependency ? [:] : Context.environment

/// `MARTLET_MODULES=RaftCore,Bytes swift test` builds only these, what they use, and their tests.
let wanted: [String] =
    environment["MARTLET_MODULES"]?.split(separator: ",").map(String.init)
    ?? (isDependency ? [] : modules.map(\.name) + ["Tidy", "FuzzTargets", "Examples"])

/// What the fuzzer's targets decode with; the program that drives them is built with MARTLET_FUZZ.
let fuzzed = [
    "Backup", "FlagModel", "DNSWire",
    "CacheStore", "RESPWire",
    "Bytes", "Compression", "NodeSettings", "Controller", "CoordinatorService", "Coordinators",
    "Credentials", "Encryption", "Environment", "EtcdFront", "EtcdHTTP", "Metering",
    "ClusterMetrics", "Diagnostics", "NodeClient", "NodeRuntime", "Sessions",
    "EtcdWire", "Groups", "HTTP2Wire", "Journal", "KafkaWire", "Keyspace", "KeyspaceModel", "Model",
    "PeerWire", "RaftCore", "SASLWire", "Segments", "Streams", "SystemEnvironment", "Telemetry",
    "EtcdSnapshot", "Tiering", "TraceWire", "Transport",
    "ServiceModel", "XDSProtocol", "XDSWire", "XML",
    "Client", "Schemas",
]

/// These modules and all that they use, however indirectly.
func closure(of names: [String]) -> Set<String> {
    var found = Set<String>()
    var open = names
    while let name = open.popLast() {
        if found.insert(name).inserted { open += byName[name]?.uses ?? [] }
    }
    return found
}

let usedByTests = wanted.compactMap { byName[$0] }.filter(\.hasTests).flatMap(\.testUses)
let built = closure(
    of: wanted + usedByTests + (wanted.contains("FuzzTargets") ? fuzzed : [])
        + (isDependency || wanted.contains("Examples") ? sdk : [])
)

/// What a target depends on that uses these modules.
///
/// A target is compiled again only for changes to what it names, and optimization across modules inlines
/// the layout of types from further down: a module that was kept would crash.
func reach(of names: [String]) -> [Target.Dependency] {
    closure(of: names).sorted().map { .target(name: targetName(of: $0)) }
}

/// The settings of a new package, with which the examples and the manual's code are compiled.
let plainSettings: [SwiftSetting] =
    [.swiftLanguageMode(.v6)] + (isDependency ? [] : [.treatAllWarnings(as: .error)])

let settings: [SwiftSetting] =
    plainSettings + [
        .enableUpcomingFeature("ExistentialAny"),
        .enableUpcomingFeature("InternalImportsByDefault"),
        .enableUpcomingFeature("MemberImportVisibility"),
        .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
    ]

/// Snappy and libprotobuf are C++, so their static archives need the C++ runtime.
func linkerSettings(for libraries: [String]) -> [LinkerSetting] {
    libraries.map { .linkedLibrary($0) }
        + (libraries.contains("snappy") || libraries.contains("protobuf")
            ? [.linkedLibrary("stdc++", .when(platforms: [.linux]))] : [])
}

var targets: [Target] = []
var products: [Product] = sdk.filter(built.contains).map(targetName).map {
    .library(name: $0, targets: [$0])
}
var usedPackages: [Target.Dependency] = []

for module in modules where built.contains(module.name) {
    let dependencies = reach(of: module.uses) + module.packages
    let path =
        module.name.hasPrefix("Generate")
        ? "Tools/\(module.name)"
        : "Sources/\(module.folder)/\(module.name)"
    usedPackages += module.packages
    if module.isSystem {
        targets.append(.systemLibrary(name: module.target, path: path))
    } else if module.isC {
        targets.append(.target(name: module.target, path: path, exclude: module.excluded))
    } else if module.layer == .programs {
        products.append(.executable(name: module.name, targets: [module.target]))
        targets.append(
            .executableTarget(
                name: module.target,
                dependencies: dependencies,
                path: path,
                swiftSettings: settings
            )
        )
    } else {
        targets.append(
            .target(
                name: module.target,
                dependencies: dependencies,
                path: path,
                exclude: module.excluded,
                swiftSettings: settings,
                linkerSettings: linkerSettings(for: module.libraries)
            )
        )
    }
    if module.hasTests && wanted.contains(module.name) {
        usedPackages += module.testPackages
        let tested = [module.name] + module.uses + module.testUses
        targets.append(
            .testTarget(
                name: "\(module.name)Tests",
                dependencies: reach(of: tested) + module.packages + module.testPackages,
                path: "Tests/Unit/\(module.name)Tests",
                exclude: module.testVectors,
                swiftSettings: settings
            )
        )
    }
}

if wanted.contains("Tidy") {
    targets.append(.testTarget(name: "Tidy", path: "Tests/Tidy", swiftSettings: settings))
}

if wanted.contains("Examples") {
    let libraries = [logging, serviceLifecycle]
    let client = ["Client", "Resilience"].map {
        Target.Dependency.target(name: targetName(of: $0))
    }
    targets += [
        .target(
            name: "ExampleSupport",
            dependencies: client + libraries,
            path: "Examples/ExampleSupport",
            swiftSettings: plainSettings
        ),
        .testTarget(
            name: "MartletSnippets",
            dependencies: client + libraries + ["MartletQuery", "MartletTesting"],
            path: "Tests/Snippets",
            swiftSettings: plainSettings
        ),
    ]
    targets += examples.map {
        .executableTarget(
            name: $0,
            dependencies: client + libraries + ["ExampleSupport"],
            path: "Examples/\($0)",
            swiftSettings: plainSettings
        )
    }
}

if wanted.contains("FuzzTargets") {
    usedPackages.append(nioCore)
    targets += [
        .target(
            name: "MartletFuzzTargets",
            dependencies: reach(of: fuzzed) + [nioCore, nioEmbedded],
            path: "Tests/Fuzz/Targets",
            swiftSettings: settings
        ),
        .testTarget(
            name: "FuzzReplay",
            dependencies: ["MartletFuzzTargets", "MartletBytes"],
            path: "Tests/Fuzz/Replay",
            swiftSettings: settings
        ),
    ]
}

if environment["MARTLET_FUZZ"] != nil {
    #if arch(arm64)
    let machine = "aarch64"
    #else
    let machine = "x86_64"
    #endif
    // The Makefile says where the toolchain keeps it (SWIFT_RESOURCES).
    let libFuzzer: [LinkerSetting] = [
        .linkedLibrary("clang_rt.fuzzer_no_main-\(machine)"), .linkedLibrary("stdc++"),
    ]
    targets.append(
        .executableTarget(
            name: "Fuzz",
            dependencies: ["MartletFuzzTargets", "MartletBytes"],
            path: "Tests/Fuzz/Program",
            swiftSettings: settings + [.enableExperimentalFeature("Extern")],
            linkerSettings: libFuzzer
        )
    )
}

let usedProducts = usedPackages.map { "\($0)" }
let needs = { (products: Target.Dependency...) in
    products.contains { usedProducts.contains("\($0)") }
}

var dependencies: [Package.Dependency] = []
if needs(nioCore, nioPosix, nioEmbedded, nioHTTP1) {
    dependencies.append(.package(url: "https://github.com/apple/swift-nio", from: "2.101.2"))
}
if needs(nioSSL) {
    dependencies.append(.package(url: "https://github.com/apple/swift-nio-ssl", from: "2.37.6"))
}
if needs(nioHTTP2, nioHPACK) {
    dependencies.append(.package(url: "https://github.com/apple/swift-nio-http2", from: "1.46.0"))
}
if needs(protobuf) {
    dependencies.append(
        .package(url: "https://github.com/apple/swift-protobuf", from: "1.39.0", traits: [])
    )
}
if needs(crypto, cryptoExtras) {
    dependencies.append(.package(url: "https://github.com/apple/swift-crypto", from: "4.5.2"))
}
if needs(logging) {
    dependencies.append(.package(url: "https://github.com/apple/swift-log", from: "1.16.2"))
}
if needs(coreMetrics) {
    dependencies.append(.package(url: "https://github.com/apple/swift-metrics.git", from: "2.13.0"))
}
if needs(tracing) {
    dependencies.append(
        .package(url: "https://github.com/apple/swift-distributed-tracing.git", from: "1.7.3")
    )
}
if needs(serviceLifecycle) {
    dependencies.append(
        .package(url: "https://github.com/swift-server/swift-service-lifecycle.git", from: "2.13.0")
    )
}
if needs(deque, heap) {
    dependencies.append(.package(url: "https://github.com/apple/swift-collections", from: "1.6.0"))
}
if needs(hummingbird, hummingbirdCore) {
    dependencies.append(
        .package(
            url: "https://github.com/hummingbird-project/hummingbird",
            from: "2.28.1",
            traits: []
        )
    )
}
if needs(httpTypes) {
    dependencies.append(
        .package(url: "https://github.com/apple/swift-http-types", from: "1.8.0", traits: [])
    )
}
if needs(x509) {
    dependencies.append(
        .package(url: "https://github.com/apple/swift-certificates", from: "1.21.1")
    )
}
if needs(asn1) {
    dependencies.append(.package(url: "https://github.com/apple/swift-asn1.git", from: "1.3.0"))
}
if needs(jwtKit) {
    dependencies.append(.package(url: "https://github.com/vapor/jwt-kit", from: "5.7.1"))
}
if needs(httpClient) {
    dependencies.append(
        .package(
            url: "https://github.com/swift-server/async-http-client",
            from: "1.37.0",
            traits: []
        )
    )
}
if needs(argumentParser) {
    dependencies.append(
        // The CLI reads its experimental JSON help, which a minor release may change.
        .package(
            url: "https://github.com/apple/swift-argument-parser",
            .upToNextMinor(from: "1.8.2")
        )
    )
}

let package = Package(
    name: "martlet",
    platforms: [.macOS(.v26)],
    products: products,
    dependencies: dependencies,
    targets: targets
)
