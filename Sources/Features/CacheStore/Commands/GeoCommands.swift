internal import MartletFormats
internal import MartletModel

/// The arguments of `GEOSEARCH`, `GEORADIUS` and their variants.
private struct GeoQuery {
    private let request: Request
    private let set: (any ScoredSet)?
    private var centre: GeoPoint?
    private var shape: GeoArea.Shape?

    /// The options that have given the centre and the shape; each may be repeated, but not mixed with another.
    private var chosen: (centre: Keyword?, shape: Keyword?)

    private(set) var metersPerUnit = 1.0
    private(set) var details: Set<Keyword> = []
    private(set) var order: Keyword?
    private(set) var count: Int?
    private(set) var takesAny = false
    private(set) var destination: Int?
    private(set) var storesDistances = false

    /// Nil if the key is absent.
    var area: GeoArea? {
        guard set != nil, let centre, let shape else { return nil }
        return GeoArea(centre: centre, shape: shape)
    }

    init(_ request: Request, of command: Command, in set: (any ScoredSet)?) throws(CommandError) {
        (self.request, self.set) = (request, set)
        let isSearch = command == .geosearch || command == .geosearchstore
        var index = 2
        switch command {
        case .geosearch: break
        case .geosearchstore: (index, destination) = (3, 1)
        case .georadius, .georadiusRO:
            (centre, index) = (try request.point(2), 6)
            try readCircle(at: 4)
        default:
            (centre, index) = (try member(at: 2), 5)
            if set != nil { try readCircle(at: 3) }
        }
        while index < request.count {
            let length = isSearch ? try readArea(at: index) : nil
            if let length { index += length } else { index += try readOption(at: index, command) }
        }
        if destination != nil, !details.isEmpty {
            let name = isSearch ? "GEOSEARCHSTORE" : "STORE option in GEORADIUS"
            throw CommandError(
                "ERR \(name) is not compatible with WITHDIST, WITHHASH and WITHCOORD options"
            )
        }
        if isSearch, chosen.centre == nil || chosen.shape == nil {
            let names =
                chosen.centre == nil ? "FROMMEMBER or FROMLONLAT" : "BYRADIUS, BYBOX and BYPOLYGON"
            throw CommandError(
                "ERR exactly one of \(names) can be specified for \(request.excerpt(0))"
            )
        }
        if takesAny, count == nil {
            throw CommandError("ERR the ANY argument requires COUNT argument")
        }
        if count != nil, !takesAny { order = order ?? "asc" }
    }

    /// Returns the option's number of words.
    private mutating func readOption(at index: Int, _ command: Command) throws(CommandError) -> Int
    {
        let (word, hasValue) = (request.keyword(index), index + 1 < request.count)
        switch word {
        case "withdist", "withhash", "withcoord": details.insert(word)
        case "asc", "desc": order = word
        case "any": takesAny = true
        case "storedist" where command == .geosearchstore: storesDistances = true
        case "count" where hasValue:
            _ = try request.integer(index + 1)
            count = try request.number(index + 1, atLeast: 1, "COUNT must be > 0")
            return 2
        case "store", "storedist":
            guard hasValue, command == .georadius || command == .georadiusbymember else {
                throw .syntax
            }
            (destination, storesDistances) = (index + 1, word == "storedist")
            return 2
        default: throw .syntax
        }
        return 1
    }

    /// Returns the option's number of words, or nil unless it gives the centre or the shape.
    private mutating func readArea(at index: Int) throws(CommandError) -> Int? {
        let (word, rest) = (request.keyword(index), request.count - index - 1)
        let (mayCentre, mayShape) = (chosen.centre ?? word == word, chosen.shape ?? word == word)
        switch word {
        case "frommember" where rest >= 1 && mayCentre:
            (centre, chosen.centre) = (try member(at: index + 1), word)
            return 2
        case "fromlonlat" where rest >= 2 && mayCentre:
            (centre, chosen.centre) = (try request.point(index + 1), word)
            return 3
        case "byradius" where rest >= 2 && mayShape:
            try readCircle(at: index + 1)
            chosen.shape = word
            return 3
        case "bybox" where rest >= 3 && mayShape:
            let (width, height) = try (size(index + 1, "width"), size(index + 2, "height"))
            guard width >= 0, height >= 0 else {
                throw CommandError("ERR height or width cannot be negative")
            }
            (metersPerUnit, chosen.shape) = (try request.metersPerUnit(index + 3), word)
            shape = .box(
                halfWidth: width * metersPerUnit / 2,
                halfHeight: height * metersPerUnit / 2
            )
            return 4
        case "bypolygon" where rest >= 2 && mayCentre && mayShape:
            let count = try request.number(index + 1, atLeast: .min, "invalid number of vertices")
            guard count >= 3, count <= (rest - 1) / 2 else {
                throw CommandError("ERR GEOSEARCH BYPOLYGON must have at least 3 vertices")
            }
            let vertices = try (0..<count).map { vertex throws(CommandError) in
                try request.point(index + 2 + 2 * vertex)
            }
            (centre, shape, chosen) = (
                GeoPoint(centreOf: vertices), .polygon(vertices), (word, word)
            )
            return 2 + 2 * count
        default: return nil
        }
    }

    private mutating func readCircle(at index: Int) throws(CommandError) {
        let radius = try size(index, "radius")
        guard radius >= 0 else { throw CommandError("ERR radius cannot be negative") }
        metersPerUnit = try request.metersPerUnit(index + 1)
        shape = .circle(radius: radius * metersPerUnit)
    }

    private func size(_ index: Int, _ name: String) throws(CommandError) -> Double {
        guard let size = Double(score: request[index]) else {
            throw CommandError("ERR need numeric \(name)")
        }
        return size
    }

    private func member(at index: Int) throws(CommandError) -> GeoPoint? {
        guard let set else { return nil }
        guard let score = set.score(of: request[index]) else {
            throw CommandError("ERR member \(request.excerpt(index)) does not exist")
        }
        return GeoPoint(score: score)
    }
}

extension KeySlot {
    mutating func executeOnPlaces(
        _ command: Command,
        _ request: Request,
        _ reply: inout RESPWriter
    ) throws(CommandError) {
        guard command != .geoadd else {
            return try executeOnSortedSet(.zadd, Self.addition(for: request), &reply)
        }
        guard command != .geodist || request.count <= 5 else { throw .syntax }
        let unit = command == .geodist && request.count == 5 ? try request.metersPerUnit(4) : 1
        noteRead()
        let set = try sortedSet()
        func point(_ index: Int) -> GeoPoint? { set?.score(of: request[index]).map(GeoPoint.init) }
        guard command != .geodist else {
            guard let from = point(2), let to = point(3) else { return reply.null() }
            return reply.text((from.meters(to: to) / unit).text(decimals: 4))
        }
        store.charge(changing: request.count)
        reply.array(request.count - 2)
        for index in 2..<request.count {
            command == .geopos
                ? reply.point(point(index))
                : reply.bulk(point(index).map { ByteSlice($0.geohashText) })
        }
    }

    /// The `ZADD` that a `GEOADD` stands for.
    private static func addition(for request: Request) throws(CommandError) -> Request {
        let known: [Keyword] = [.nx, .xx, .ch]
        let options = (2..<request.count).map(request.keyword).prefix(while: known.contains)
        let first = 2 + options.count
        guard (request.count - first).isMultiple(of: 3),
            !(options.contains(.nx) && options.contains(.xx))
        else { throw .syntax }
        var words = (0..<first).map { request[$0] }
        for index in stride(from: first, to: request.count, by: 3) {
            words += [ByteSlice(String(try request.point(index).score)), request[index + 2]]
        }
        return Request(words)
    }
}

extension CompoundCommand {
    private typealias Place = (member: SortedSet.Member, distance: Double)

    /// A search reads this many members at a time, so that `ANY` can stop early.
    private static let placesPerPage = 256

    func searchPlaces(_ reply: inout RESPWriter) throws(CommandError) {
        let set = try withKey(command == .geosearchstore ? 2 : 1) { slot throws(CommandError) in
            slot.noteRead()
            return try slot.sortedSet()
        }
        let query = try GeoQuery(request, of: command, in: set)
        var places = try places(in: set, matching: query)
        if let order = query.order {
            try store.spend(changing: places.count)
            let sign = order == "asc" ? 1.0 : -1
            places.sort { sign * $0.distance < sign * $1.distance }
        }
        places = Array(places.prefix(query.count ?? .max))
        if let destination = query.destination {
            let members = places.map { member, distance in
                query.storesDistances
                    ? SortedSet.Member(name: member.name, score: distance) : member
            }
            try save(members, at: destination)
            return reply.integer(members.count)
        }
        let details = query.details
        try store.spend(changing: places.count * details.count)
        try store.requireSmallReply(of: places) { $0.member.name.count + 32 * details.count }
        reply.array(places.count)
        for (member, distance) in places {
            if !details.isEmpty { reply.array(1 + details.count) }
            reply.bulk(member.name)
            if details.contains("withdist") { reply.text(distance.text(decimals: 4)) }
            if details.contains("withhash") { reply.integer(Int(member.score)) }
            if details.contains("withcoord") { reply.point(GeoPoint(score: member.score)) }
        }
    }

    private func places(
        in set: (any ScoredSet)?,
        matching query: GeoQuery
    ) throws(CommandError) -> [Place] {
        guard let set, let area = query.area else { return [] }
        let wanted = query.takesAny ? query.count : nil
        var found: [Place] = []
        for scores in area.scoreRanges {
            let start = set.rank { $0.score < Double(scores.lowerBound) }
            let end = set.rank { $0.score < Double(scores.upperBound) }
            for first in stride(from: start, to: end, by: Self.placesPerPage) {
                let ranks = first..<min(end, first + Self.placesPerPage)
                // The request's length bounds the edges of a polygon.
                try store.spend(reading: 2 * ranks.count, bytes: 4 * request.count * ranks.count)
                for member in set.members(at: ranks) {
                    let point = GeoPoint(score: member.score)
                    guard area.contains(point) else { continue }
                    found.append((member, area.centre.meters(to: point) / query.metersPerUnit))
                    if found.count == wanted { return found }
                }
            }
        }
        return found
    }
}

extension Request {
    fileprivate func point(_ index: Int) throws(CommandError) -> GeoPoint {
        guard let longitude = Double(score: self[index]),
            let latitude = Double(score: self[index + 1])
        else { throw .notFloat }
        let point = GeoPoint(longitude: longitude, latitude: latitude)
        guard point.isValid else {
            let pair = "\(longitude.text(decimals: 6)),\(latitude.text(decimals: 6))"
            throw CommandError("ERR invalid longitude,latitude pair \(pair)")
        }
        return point
    }

    fileprivate func metersPerUnit(_ index: Int) throws(CommandError) -> Double {
        switch keyword(index) {
        case "m": 1
        case "km": 1_000
        case "ft": 0.3048
        case "mi": 1_609.34
        default: throw CommandError("ERR unsupported unit provided. please use M, KM, FT, MI")
        }
    }
}

extension RESPWriter {
    fileprivate mutating func point(_ point: GeoPoint?) {
        guard let point else { return nullArray() }
        array(2)
        for degrees in [point.longitude, point.latitude] {
            var text = degrees.text(decimals: 17)
            while text.hasSuffix("0") { text.removeLast() }
            double(text.hasSuffix(".") ? String(text.dropLast()) : text)
        }
    }
}
