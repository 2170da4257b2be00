using Mosaik.Collections;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;

namespace Mosaik.Tables.Protocol;

/// <summary>A row, or the tombstone of a row. Part 0 is its key, and part 1 its value.</summary>
internal sealed class TableItem(SavedRow row) : StoredItem
{
    public SavedRow Saved => row;

    public byte[] SortKey => row.SortKey;

    public ulong Revision => row.Revision;

    public long ExpiresAt => row.ExpiresAt;

    public ulong Owner => row.Owner;

    public TableChangeKind Kind => row.Kind;

    public int Size => row.SortKey.Length + row.Content.Length;

    public override ReadOnlySpan<byte> Bytes => row.Content;

    public override ReadOnlySpan<byte> KeyBytes => row.SortKey;

    public static byte[] ContentOf(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        using var writer = new PostcardWriter(stackalloc byte[256]);
        writer.WriteBytes(key);
        writer.WriteBytes(value);
        return writer.Written.ToArray();
    }

    public bool IsOverdue(long time) => ExpiresAt != 0 && ExpiresAt <= time;
}

/// <summary>The stored fields of a <see cref="TableItem"/>.</summary>
/// <param name="SortKey">The key in an order-preserving encoding.</param>
/// <param name="Content">The length-prefixed key and value.</param>
/// <param name="Revision">The revision of the last change.</param>
/// <param name="ExpiresAt">The Unix time in milliseconds at which the row expires, or 0.</param>
/// <param name="Owner">The session of the process that owns the row, or 0. A tombstone with an owner is a suspended row, and keeps its value.</param>
/// <param name="Kind">The last change.</param>
internal readonly record struct SavedRow(byte[] SortKey, byte[] Content, ulong Revision, long ExpiresAt, ulong Owner, TableChangeKind Kind);
