using System.Buffers.Binary;
using Mosaik.Collections;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;

namespace Mosaik.Tables.Protocol;

/// <summary>A table row, or the tombstone of a removed row. <see cref="SavedRow"/> describes the fields.</summary>
/// <remarks>
/// <para>One array holds the sort key's length (two bytes), the sort key, and the <see cref="Content"/>. The row's key is thus stored twice:
/// in the sort key for comparisons, and in the content for deserialization.</para>
/// <para>To save memory, the expiration time, owner and change kind are stored in a subclass, which most rows do not need.</para>
/// </remarks>
internal class TableItem(byte[] data, ulong revision) : StoredItem
{
    private readonly byte[] _data = data;

    public ulong Revision { get; } = revision;

    public virtual long ExpiresAt => 0;

    public virtual ulong Owner => 0;

    public virtual TableChangeKind Kind => TableChangeKind.Set;

    public int Size => _data.Length - sizeof(ushort);

    /// <summary>The serialized key and value, each prefixed with its length. <see cref="Bytes"/> is the same data as a span.</summary>
    public ReadOnlyMemory<byte> Content => _data.AsMemory(sizeof(ushort) + SortKeyLength);

    public sealed override ReadOnlySpan<byte> Bytes => _data.AsSpan(sizeof(ushort) + SortKeyLength);

    /// <summary>The sort key, which is the key in an order-preserving encoding.</summary>
    public sealed override ReadOnlySpan<byte> KeyBytes => _data.AsSpan(sizeof(ushort), SortKeyLength);

    private int SortKeyLength => BinaryPrimitives.ReadUInt16LittleEndian(_data);

    public static TableItem Create(SavedRow row) => Create(Concatenate(row.SortKey, row.Content), row.Revision, row.ExpiresAt, row.Owner, row.Kind);

    public static TableItem Create(EncodedWrite write, ulong revision, long expiresAt, ulong owner) =>
        Create(Concatenate(write.SortKey, write.Content), revision, expiresAt, owner, TableChangeKind.Set);

    public static byte[] EncodeContent(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        using var writer = new PostcardWriter(stackalloc byte[256]);
        writer.WriteBytes(key);
        writer.WriteBytes(value);
        return writer.Written.ToArray();
    }

    /// <summary>Whether the row's time to live has passed at a Unix time in milliseconds.</summary>
    public bool IsOverdue(long time) => ExpiresAt != 0 && ExpiresAt <= time;

    /// <summary>Returns a row with new metadata that shares this row's key and value bytes.</summary>
    public TableItem WithMetadata(ulong revision, long expiresAt, ulong owner, TableChangeKind kind) => Create(_data, revision, expiresAt, owner, kind);

    public TableItem ToTombstone(TableChangeKind kind, ulong revision) =>
        Create(Concatenate(KeyBytes, EncodeContent(key: GetPart(0), value: [])), revision, expiresAt: 0, owner: 0, kind);

    protected static byte[] Concatenate(ReadOnlySpan<byte> sortKey, ReadOnlySpan<byte> content)
    {
        var data = GC.AllocateUninitializedArray<byte>(sizeof(ushort) + sortKey.Length + content.Length);
        BinaryPrimitives.WriteUInt16LittleEndian(data, checked((ushort)sortKey.Length));
        sortKey.CopyTo(data.AsSpan(sizeof(ushort)));
        content.CopyTo(data.AsSpan(sizeof(ushort) + sortKey.Length));
        return data;
    }

    private static TableItem Create(byte[] data, ulong revision, long expiresAt, ulong owner, TableChangeKind kind) =>
        (expiresAt, owner, kind) is (0, 0, TableChangeKind.Set)
            ? new TableItem(data, revision)
            : new ItemWithMetadata(data, revision, expiresAt, owner, kind);

    private sealed class ItemWithMetadata(byte[] data, ulong revision, long expiresAt, ulong owner, TableChangeKind kind) : TableItem(data, revision)
    {
        public override long ExpiresAt => expiresAt;

        public override ulong Owner => owner;

        public override TableChangeKind Kind => kind;
    }
}

/// <summary>The stored fields of a <see cref="TableItem"/>.</summary>
/// <param name="SortKey">The key in an order-preserving encoding.</param>
/// <param name="Content">The length-prefixed key and value.</param>
/// <param name="Revision">The revision of the last change.</param>
/// <param name="ExpiresAt">The Unix time in milliseconds at which the row expires, or 0 if it has no time to live.</param>
/// <param name="Owner">
/// The session id of the process that owns an ephemeral row, or 0. If the owner's lease expires, the row becomes a tombstone that keeps its
/// owner and value, so that it can be restored.
/// </param>
/// <param name="Kind">The kind of the last change.</param>
internal readonly record struct SavedRow(byte[] SortKey, byte[] Content, ulong Revision, long ExpiresAt, ulong Owner, TableChangeKind Kind);
