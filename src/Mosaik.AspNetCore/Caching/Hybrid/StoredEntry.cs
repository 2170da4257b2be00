using System.Buffers.Binary;
using System.Text;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <summary>An entry of the L2 cache (docs/protocol/cache.md#hybridcache).</summary>
/// <param name="CreatedAt">The time at which the value factory started, in UTC ticks.</param>
/// <param name="ExpiresAt">The expiration time, in UTC ticks.</param>
/// <param name="Tags">The entry's tags.</param>
/// <param name="Value">The serialized value, or null for a null value.</param>
internal sealed record StoredEntry(long CreatedAt, long ExpiresAt, string[] Tags, byte[]? Value)
{
    private const uint Magic = 0x0143484D; // "MHC", version 1

    /// <summary>Reads an entry, which must end the stream. Returns null for another format or key, and throws for corrupted data.</summary>
    public static StoredEntry? Read(BinaryReader reader, string key)
    {
        if (!BinaryPrimitives.TryReadUInt32LittleEndian(reader.ReadBytes(sizeof(uint)), out var magic) || magic != Magic)
            return null;
        var createdAt = reader.ReadInt64();
        var expiresAt = reader.ReadInt64();
        if (reader.ReadString() != key)
            return null; // possible if the store ignores case or truncates keys
        var tags = new List<string>();
        for (var remainingCount = reader.Read7BitEncodedInt(); remainingCount > 0; remainingCount--)
            tags.Add(reader.ReadString());
        var valueLength = reader.ReadInt32(); // -1 for a null value
        if (Math.Max(valueLength, 0) != reader.BaseStream.Length - reader.BaseStream.Position)
            throw new InvalidDataException("The cache entry is truncated or corrupted.");
        return new StoredEntry(createdAt, expiresAt, [.. tags], valueLength < 0 ? null : reader.ReadBytes(valueLength));
    }

    /// <summary>Encodes the entry after an optional header. The caller must consume that header before it calls <see cref="Read"/>.</summary>
    public byte[] Encode(string key, Action<BinaryWriter>? writeHeader = null)
    {
        using var stream = new MemoryStream();
        using var writer = new BinaryWriter(stream, Encoding.UTF8);
        writeHeader?.Invoke(writer);
        writer.Write(Magic);
        writer.Write(CreatedAt);
        writer.Write(ExpiresAt);
        writer.Write(key);
        writer.Write7BitEncodedInt(Tags.Length);
        foreach (var tag in Tags)
            writer.Write(tag);
        writer.Write(Value?.Length ?? -1);
        writer.Write(Value.AsSpan());
        return stream.ToArray();
    }
}
