internal import MartletFormats
internal import MartletModel

/// Keeps the keys and fields of a Redis server's copy from expiring until the promotion.
///
/// A key that expired on the target could miss a renewal that is still on its way. So every expiry is
/// postponed by 539 years, and a key leaves the copy when the source replicates its deletion.
enum HeldExpiry {
    private static let delay: Int64 = 17_000_000_000_000

    /// Releases the keys in `ARGV`, and names the hashes among them.
    static let keyRelease = ByteSlice(
        """
        local hashes = {}
        for _, key in ipairs(ARGV) do
          local time = redis.call('PEXPIRETIME', key) - \(delay)
          if time >= 0 and time < \(delay) then redis.call('PEXPIREAT', key, string.format('%.0f', time)) end
          if redis.call('TYPE', key).ok == 'hash' then hashes[#hashes + 1] = key end
        end
        return hashes
        """
    )

    /// Releases one page of a hash's fields, from the cursor in `ARGV`, and returns the next cursor.
    static let fieldRelease = ByteSlice(
        """
        local page = redis.call('HSCAN', KEYS[1], ARGV[1], 'COUNT', 100, 'NOVALUES')
        if #page[2] == 0 then return page[1] end
        local times = redis.call('HPEXPIRETIME', KEYS[1], 'FIELDS', #page[2], unpack(page[2]))
        for index, field in ipairs(page[2]) do
          local time = times[index] - \(delay)
          if time >= 0 and time < \(delay) then
            redis.call('HPEXPIREAT', KEYS[1], string.format('%.0f', time), 'FIELDS', 1, field)
          end
        end
        return page[1]
        """
    )

    /// Zero, for no expiry, stays; a time that looks postponed already moves past those that do.
    static func hold(_ time: Int64) -> Int64 {
        time <= 0 ? time : time < delay ? time + delay : max(time, 2 * delay)
    }

    /// Postpones the expiry that a replicated command sets; only Redis 6 and older replicate relative ones.
    static func hold(in command: inout RedisCommand, named name: String) throws {
        var (index, inSeconds) = (2, false)
        switch name {
        case "pexpireat", "pexpire", "psetex", "hpexpireat": break
        case "expireat", "expire", "setex": inSeconds = true
        case "restore" where command.count > 3:
            guard var contents = try KeyContents(dump: command[3], limits: MirrorLimits.rdbValue)
            else {
                break
            }
            contents.adjustExpiries(hold)
            command[3] = contents.dump(keepsActiveTimes: true)
        case "set", "hsetex", "msetex":
            let pairs: Int = command.count > 1 ? Int(Int32(clamping: command[1].integer ?? 0)) : 0
            let first: Int = name == "set" ? 3 : name == "hsetex" ? 2 : 2 + 2 * max(0, pairs)
            let options = command.dropFirst(first).lazy.map { $0.text.lowercased() }
            guard
                let found = options.firstIndex(
                    where: ["ex", "px", "exat", "pxat", "fields"].contains
                ),
                options[found] != "fields"
            else { return }
            (index, inSeconds) = (found + 1, options[found].hasPrefix("e"))
        default: return
        }
        guard index < command.count, let time = command[index].integer, time > 0 else { return }
        let held: Int64 = inSeconds ? hold(min(time, .max / 1_000) * 1_000) / 1_000 : hold(time)
        command[index] = ByteSlice(decimal: held)
    }
}
