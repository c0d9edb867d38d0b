// swift-tools-version: 6.2
import PackageDescription

// A user's package, which Tools/outside-package builds. Its targets have names that also occur in Martlet.
let package = Package(
    name: "shop",
    platforms: [.macOS(.v26)],
    dependencies: [.package(url: Context.environment["MARTLET_URL"] ?? "", from: "0.1.0")],
    targets: [
        .target(name: "Model"),
        .target(
            name: "Keys",
            dependencies: [.product(name: "MartletCoordination", package: "martlet")]
        ),
        .target(
            name: "Client",
            dependencies: [
                "Model",
                .product(name: "MartletClient", package: "martlet"),
                .product(name: "MartletResilience", package: "martlet"),
            ]
        ),
        .executableTarget(name: "Simulator", dependencies: ["Client"]),
        .testTarget(
            name: "ClientTests",
            dependencies: ["Client", .product(name: "MartletTesting", package: "martlet")]
        ),
    ]
)
