using System.Buffers.Binary;
using System.Text;
using Microsoft.Extensions.Caching.Distributed;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <summary>An entry of the L2 cache.</summary>
/// <param name="CreatedAt">The UTC ticks at which its value factory started.</param>
/// <param name="ExpiresAt">The UTC ticks at which it expires.</param>
/// <param name="Tags">Its tags.</param>
/// <param name="Value">The serialized value, or null for a null value.</param>
internal sealed record StoredEntry(long CreatedAt, long ExpiresAt, string[] Tags, byte[]? Value);

/// <summary>The entries and tag removals in the L2 cache, which may outlive all servers (docs/protocol/cache.md#hybridcache).</summary>
/// <remarks>
/// Entries use the keys of .NET's own implementation, and tag removals also use its format. Removals therefore reach the entries of either
/// implementation, although each treats the other's entries as misses.
/// </remarks>
internal sealed class SecondLevel(IDistributedCache cache)
{
    /// <summary>The longest tag, in characters, that can become part of a key of the L2 cache.</summary>
    public const int MaxTagLength = 1024;

    private const string MarkPrefix = "__MSFT_HCT__";
    private const uint Magic = 0x0143484D; // "MHC", version 1

    private static readonly DistributedCacheEntryOptions MarkOptions = new() { AbsoluteExpirationRelativeToNow = TimeSpan.FromDays(1000) };

    /// <summary>A key that looks like a tag's mark could overwrite that mark, and a malformed key could collide with another key.</summary>
    public static bool AcceptsKey(string key) => CacheText.IsWellFormed(key) && !key.StartsWith(MarkPrefix, StringComparison.Ordinal);

    public static bool AcceptsTag(string tag) => tag.Length <= MaxTagLength && CacheText.IsWellFormed(tag);

    /// <summary>Returns the entry of a key, or null if there is none in this format.</summary>
    public async Task<StoredEntry?> ReadAsync(string key, CancellationToken cancellationToken)
    {
        var bytes = await cache.GetAsync(key, cancellationToken).ConfigureAwait(false);
        if (!BinaryPrimitives.TryReadUInt32LittleEndian(bytes, out var magic) || magic != Magic)
            return null;
        using var reader = new BinaryReader(new MemoryStream(bytes!, sizeof(uint), bytes!.Length - sizeof(uint)), Encoding.UTF8); // it has the magic
        var (createdAt, expiresAt, tags) = (reader.ReadInt64(), reader.ReadInt64(), new List<string>());
        if (reader.ReadString() != key)
            return null; // the store ignores case, or truncates keys
        for (var left = reader.Read7BitEncodedInt(); left > 0; left--)
            tags.Add(reader.ReadString());
        var length = reader.ReadInt32();
        return Math.Max(length, 0) == reader.BaseStream.Length - reader.BaseStream.Position
            ? new StoredEntry(createdAt, expiresAt, [.. tags], length < 0 ? null : bytes[^length..])
            : throw new InvalidDataException("The entry in the L2 cache is truncated or corrupted.");
    }

    public async Task WriteAsync(string key, StoredEntry entry, TimeSpan lifetime, CancellationToken cancellationToken)
    {
        using var stream = new MemoryStream();
        using var writer = new BinaryWriter(stream, Encoding.UTF8);
        writer.Write(Magic);
        writer.Write(entry.CreatedAt);
        writer.Write(entry.ExpiresAt);
        writer.Write(key);
        writer.Write7BitEncodedInt(entry.Tags.Length);
        foreach (var tag in entry.Tags)
            writer.Write(tag);
        writer.Write(entry.Value?.Length ?? -1);
        writer.Write(entry.Value.AsSpan());
        await cache.SetAsync(key, stream.ToArray(), new DistributedCacheEntryOptions { AbsoluteExpirationRelativeToNow = lifetime }, cancellationToken)
            .ConfigureAwait(false);
    }

    public Task RemoveAsync(string key, CancellationToken cancellationToken) => cache.RemoveAsync(key, cancellationToken);

    /// <summary>Records the time at which a tag was removed.</summary>
    public Task RemoveTagAsync(string tag, long now, CancellationToken cancellationToken)
    {
        var mark = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(mark, now);
        return cache.SetAsync(MarkPrefix + tag, mark, MarkOptions, cancellationToken);
    }

    /// <summary>Whether one of an entry's tags, or the wildcard, was removed after the entry's value factory started.</summary>
    public async Task<bool> IsRemovedAsync(StoredEntry entry, CancellationToken cancellationToken)
    {
        var marks = await Task.WhenAll(entry.Tags.Append(Generations.Wildcard).Select(tag => cache.GetAsync(MarkPrefix + tag, cancellationToken)))
            .ConfigureAwait(false);
        return marks.Any(mark => mark is not null && (mark.Length != sizeof(long) || BinaryPrimitives.ReadInt64LittleEndian(mark) >= entry.CreatedAt));
    }
}
