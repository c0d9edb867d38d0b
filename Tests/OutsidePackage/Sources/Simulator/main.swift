import Client
import MartletClient

// Clients connect on first use, so this shows only that a program without server code links and runs.
let configuration = ClientConfiguration(endpoints: ["127.0.0.1:1"])
let shop = try Shop(
    keys: CoordinationClient(configuration: configuration),
    streams: StreamsClient(configuration: configuration)
)
print("created a \(type(of: shop))")
