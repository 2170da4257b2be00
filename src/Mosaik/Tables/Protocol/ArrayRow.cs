using System.Buffers.Binary;
using Mosaik.Collections;

namespace Mosaik.Tables.Protocol;

/// <summary>A row whose array holds the sort key's length (two bytes), the sort key, and the stored content.</summary>
/// <remarks>The dictionary, expiration time, owner and change kind are stored in subclasses, because many rows do not need them.</remarks>
internal class ArrayRow(byte[] data, ulong revision) : TableItem(revision)
{
    public byte[] Data => data;

    public sealed override ReadOnlySpan<byte> KeyBytes => data.AsSpan(sizeof(ushort), SortKeyLength);

    protected sealed override ReadOnlySpan<byte> StoredContent => data.AsSpan(sizeof(ushort) + SortKeyLength);

    private int SortKeyLength => BinaryPrimitives.ReadUInt16LittleEndian(data);

    public static TableItem Create(byte[] data, CompressionDictionary? dictionary, ulong revision, (long ExpiresAt, ulong Owner, TableChangeKind Kind) metadata) =>
        (metadata, dictionary) switch
        {
            ((0, 0, TableChangeKind.Set), null) => new ArrayRow(data, revision),
            ((0, 0, TableChangeKind.Set), _) => new CompressedRow(data, revision, dictionary),
            (_, null) => new RowWithMetadata(data, revision, metadata.ExpiresAt, metadata.Owner, metadata.Kind),
            _ => new CompressedRowWithMetadata(data, revision, metadata.ExpiresAt, metadata.Owner, metadata.Kind, dictionary),
        };

    public static byte[] Concatenate(ReadOnlySpan<byte> sortKey, ReadOnlySpan<byte> content)
    {
        var bytes = GC.AllocateUninitializedArray<byte>(sizeof(ushort) + sortKey.Length + content.Length);
        BinaryPrimitives.WriteUInt16LittleEndian(bytes, checked((ushort)sortKey.Length));
        sortKey.CopyTo(bytes.AsSpan(sizeof(ushort)));
        content.CopyTo(bytes.AsSpan(sizeof(ushort) + sortKey.Length));
        return bytes;
    }

    private sealed class CompressedRow(byte[] data, ulong revision, CompressionDictionary? dictionary) : ArrayRow(data, revision)
    {
        protected override CompressionDictionary? Dictionary => dictionary;
    }

    private class RowWithMetadata(byte[] data, ulong revision, long expiresAt, ulong owner, TableChangeKind kind) : ArrayRow(data, revision)
    {
        public sealed override long ExpiresAt => expiresAt;

        public sealed override ulong Owner => owner;

        public sealed override TableChangeKind Kind => kind;
    }

    private sealed class CompressedRowWithMetadata(byte[] data, ulong revision, long expiresAt, ulong owner, TableChangeKind kind, CompressionDictionary? dictionary)
        : RowWithMetadata(data, revision, expiresAt, owner, kind)
    {
        protected override CompressionDictionary? Dictionary => dictionary;
    }
}
