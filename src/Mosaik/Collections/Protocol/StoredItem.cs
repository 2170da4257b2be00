using Mosaik.Postcard;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// An element, or an entry with its key, as it was in its command: a canonical key and the value as it was written, each with its
/// length in front. The same bytes travel in snapshots.
/// </summary>
/// <remarks>Immutable but for what was decoded from it, which is kept where that costs more than a look.</remarks>
internal abstract class StoredItem
{
    private const int LongLength = 0x80;

    /// <summary>The first part's value, if somebody has decoded and kept it.</summary>
    public object? Key { get; set; }

    /// <summary>The last part's value, likewise.</summary>
    public object? Value { get; set; }

    /// <summary>All of it.</summary>
    public abstract ReadOnlySpan<byte> Bytes { get; }

    /// <summary>What it is found by.</summary>
    public virtual ReadOnlySpan<byte> KeyBytes => Part(0);

    /// <summary>The order of items whose keys have the same rank.</summary>
    public static int CompareKeys(StoredItem one, StoredItem other) => one.KeyBytes.SequenceCompareTo(other.KeyBytes);

    /// <summary>Whether two have the same bytes, or both are nothing.</summary>
    public static bool AreSame(StoredItem? one, StoredItem? other) =>
        ReferenceEquals(one, other) || (one is not null && other is not null && one.Bytes.SequenceEqual(other.Bytes));

    /// <summary>A part without its length.</summary>
    public ReadOnlySpan<byte> Part(int index)
    {
        var rest = Bytes;
        while (true)
        {
            int length = rest[0];
            var start = 1;
            if (length >= LongLength)
                length = ReadLength(rest, out start);
            if (index-- == 0)
                return rest.Slice(start, length);
            rest = rest[(start + length)..];
        }
    }

    private static int ReadLength(ReadOnlySpan<byte> bytes, out int end)
    {
        var reader = new PostcardReader(bytes);
        _ = reader.TryReadUInt32(out var length); // was written by this program
        end = reader.Position;
        return (int)length;
    }
}

/// <summary>An item whose bytes are in an array, which may be that of its command.</summary>
internal class ArrayItem(ArraySegment<byte> bytes) : StoredItem
{
    /// <inheritdoc/>
    public sealed override ReadOnlySpan<byte> Bytes => bytes;
}
