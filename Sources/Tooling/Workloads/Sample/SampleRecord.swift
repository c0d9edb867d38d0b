internal import MartletClientCore
internal import MartletModel

/// The keyed JSON records of the demo's topics.
enum SampleRecord {
    static let skuCount: Int64 = 48
    static let warehouses = ["ams-1", "fra-2", "mad-1"]

    static func sku(_ number: Int64) -> String { "SKU-\(1_000 + number * 37)" }

    static func order(_ number: Int64, at time: Int64) -> ProducedRecord {
        var total: Int64 = 0
        let items = (0..<Int.random(in: 1...3)).map { _ in
            let (product, quantity) = (popularProduct(), Int64.random(in: 1...4))
            let price = 499 + product * 250
            total += price * quantity
            return #"{"sku":"\#(sku(product))","quantity":\#(quantity),"price_cents":\#(price)}"#
        }
        let id = "ORD-\(100_000 + number)"
        let value = """
            {"order":"\(id)","channel":"\(oneOf(["web", "web", "app", "store"]))",\
            "warehouse":"\(oneOf(warehouses))","items":[\(items.joined(separator: ","))],\
            "total_cents":\(total),"currency":"EUR","placed_at":"\(WallClock.text(time))"}
            """
        return record(id, value, from: "checkout", type: "order.placed", at: time)
    }

    static func payment(_ number: Int64, at time: Int64) -> ProducedRecord {
        // Five of eight orders are paid, which keeps the numbers close to those in `orders`.
        let order = "ORD-\(100_000 + number * 8 / 5)"
        let status = Int.random(in: 0..<12) == 0 ? "declined" : "captured"
        let value = """
            {"payment":"PAY-\(500_000 + number)","order":"\(order)","status":"\(status)",\
            "method":"\(oneOf(["card", "card", "transfer", "voucher"]))",\
            "amount_cents":\(Int.random(in: 499...24_999)),"currency":"EUR"}
            """
        return record(order, value, from: "payments", type: "payment.\(status)", at: time)
    }

    static func reading(_ number: Int64, at time: Int64) -> ProducedRecord {
        let index = Int(number % 18)
        let warehouse = warehouses[index % warehouses.count]
        let sensor = "\(warehouse)-cold-room-\(index / warehouses.count + 1)"
        let celsius = Double(25 + index + Int.random(in: 0...6)) / 10
        let value = """
            {"sensor":"\(sensor)","warehouse":"\(warehouse)","celsius":\(celsius),\
            "humidity_percent":\(Int.random(in: 58...66)),"door_open":\(Int.random(in: 0..<20) == 0)}
            """
        return record(sensor, value, from: "sensor-gateway", type: "sensor.reading", at: time)
    }

    static func stockLevel(_ number: Int64, at time: Int64) -> ProducedRecord {
        let product = sku(popularProduct())
        let value = """
            {"sku":"\(product)","available":\(400 - number % 380),\
            "reserved":\(Int.random(in: 0...12)),"updated_at":"\(WallClock.text(time))"}
            """
        return record(product, value, from: "inventory", type: "stock.changed", at: time)
    }

    /// Prefers low product numbers, so that some keys are hot.
    static func popularProduct() -> Int64 {
        min(Int64.random(in: 0..<skuCount), Int64.random(in: 0..<skuCount))
    }

    private static func oneOf(_ choices: [String]) -> String { choices.randomElement() ?? "" }

    private static func record(
        _ key: String,
        _ value: String,
        from source: String,
        type: String,
        at time: Int64
    ) -> ProducedRecord {
        let headers = [
            ("content-type", "application/json"), ("event-type", type), ("source", source),
            ("request-id", String(UInt64.random(in: 1 << 60...UInt64.max), radix: 16)),
        ]
        return ProducedRecord(
            key: ByteSlice(key),
            value: ByteSlice(value),
            headers: headers.map { (name: ByteSlice($0), value: ByteSlice($1)) },
            timestamp: time
        )
    }
}
