using System.Runtime.CompilerServices;
using Mosaik.Collections;
using Mosaik.Collections.Protocol;
using Mosaik.Groups;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol;

/// <summary>A table row, or the tombstone of a removed row. <see cref="SavedRow"/> describes the fields.</summary>
/// <remarks>
/// <para>A row has a sort key and its <i>content</i>: the serialized key and value, each prefixed with its length. The row's key is thus stored
/// twice: in the sort key for comparisons, and in the content for deserialization.</para>
/// <para>To save memory, each row has the smallest subclass that fits, and its value may be compressed. Neither is visible to callers.</para>
/// </remarks>
internal abstract class TableItem(ulong revision) : StoredItem, IByteSource
{
    private const int MinSavedBytes = 8; // the reference to the dictionary

    public ulong Revision { get; } = revision;

    public virtual long ExpiresAt => 0;

    public virtual ulong Owner => 0;

    public virtual TableChangeKind Kind => TableChangeKind.Set;

    /// <summary>The size of the sort key and the uncompressed content, which is the same on all replicas.</summary>
    public int Size => KeyBytes.Length + (Dictionary is null ? StoredContent.Length : LocateValue(StoredContent).End);

    /// <summary>The content. This property allocates for a compressed row, so hot paths use <see cref="GetBytes"/>.</summary>
    public sealed override ReadOnlySpan<byte> Bytes => GetBytes(buffer: default);

    /// <summary>The sort key, which is the key in an order-preserving encoding.</summary>
    public abstract override ReadOnlySpan<byte> KeyBytes { get; }

    /// <summary>The dictionary with which the value is compressed, or null.</summary>
    protected virtual CompressionDictionary? Dictionary => null;

    /// <summary>The content, in which the value may be compressed. The value's prefix is always its uncompressed length.</summary>
    protected abstract ReadOnlySpan<byte> StoredContent { get; }

    public static TableItem Create(SavedRow row) =>
        Create(row.SortKey, row.Content, row.Revision, (row.ExpiresAt, row.Owner, row.Kind), dictionary: null, maxCodes: 0);

    /// <summary>Creates the row of a write. The table is null for a temporary row, which is not worth compressing.</summary>
    public static TableItem Create(EncodedWrite write, ulong revision, long expiresAt, ulong owner, TableRows? table = null) => Create(
        write.SortKey, write.Content, revision, (expiresAt, owner, TableChangeKind.Set), table is { MaxCodes: > 0 } ? table.Dictionary : null, table?.MaxCodes ?? 0);

    /// <summary>Creates a row, which is compressed if that saves memory. The dictionary may grow to <paramref name="maxCodes"/> for it.</summary>
    [SkipLocalsInit, MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public static TableItem Create(
        ReadOnlySpan<byte> sortKey, ReadOnlySpan<byte> content, ulong revision, (long, ulong, TableChangeKind) metadata, CompressionDictionary? dictionary, int maxCodes)
    {
        if (dictionary is not null && content.Length <= SharedValue.BufferBytes)
        {
            Span<byte> stored = stackalloc byte[content.Length];
            if (Compress(content, stored, dictionary, maxCodes) is { } length)
                return CreateFromStored(sortKey, stored[..length], dictionary, revision, metadata);
        }

        return CreateFromStored(sortKey, content, dictionary: null, revision, metadata);
    }

    /// <summary>Writes the content with a compressed value, and returns its length. Returns null if that would save no memory.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static int? Compress(ReadOnlySpan<byte> content, Span<byte> stored, CompressionDictionary? dictionary, int maxCodes)
    {
        var (start, end) = LocateValue(content);
        if (dictionary?.Compress(content[start..], stored[start..], maxCodes) is not { } length || start + length + MinSavedBytes > end)
            return null;
        content[..start].CopyTo(stored);
        return start + length;
    }

    public static byte[] EncodeContent(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        using var writer = new PostcardWriter(stackalloc byte[256]);
        writer.WriteBytes(key);
        writer.WriteBytes(value);
        return writer.Written.ToArray();
    }

    /// <summary>Returns the content. A compressed row writes it to the buffer, or to a new array if the buffer is too small.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public ReadOnlySpan<byte> GetBytes(Span<byte> buffer)
    {
        var stored = StoredContent;
        if (Dictionary is not { } dictionary)
            return stored;
        var (start, end) = LocateValue(stored);
        var content = end <= buffer.Length ? buffer[..end] : new byte[end];
        stored[..start].CopyTo(content);
        dictionary.Decompress(stored[start..], content[start..]);
        return content;
    }

    public sealed override ReadOnlySpan<byte> GetPart(int index, Span<byte> buffer = default) => FindPart(index == 0 ? StoredContent : GetBytes(buffer), index);

    /// <summary>Whether the row's time to live has passed at a Unix time in milliseconds.</summary>
    public bool IsOverdue(long time) => ExpiresAt != 0 && ExpiresAt <= time;

    /// <summary>Returns a row with new metadata. It shares this row's key and value bytes if they are in an array.</summary>
    public TableItem WithMetadata(ulong revision, long expiresAt, ulong owner, TableChangeKind kind) => this is ArrayRow row
        ? ArrayRow.Create(row.Data, Dictionary, revision, (expiresAt, owner, kind))
        : CreateFromStored(KeyBytes, StoredContent, Dictionary, revision, (expiresAt, owner, kind));

    public TableItem ToTombstone(TableChangeKind kind, ulong revision) =>
        CreateFromStored(KeyBytes, EncodeContent(key: GetPart(0), value: []), dictionary: null, revision, (0, 0, kind));

    public static TableItem CreateFromStored(
        ReadOnlySpan<byte> sortKey, ReadOnlySpan<byte> content, CompressionDictionary? dictionary, ulong revision, (long, ulong, TableChangeKind) metadata) =>
        (metadata is (0, 0, TableChangeKind.Set) ? InlineRow.TryCreate(sortKey, content, dictionary, revision) : null)
        ?? ArrayRow.Create(ArrayRow.Concatenate(sortKey, content), dictionary, revision, metadata);

    /// <summary>Returns the position of the uncompressed value in the content, which was validated with its command or snapshot.</summary>
    private static (int Start, int End) LocateValue(ReadOnlySpan<byte> content)
    {
        var reader = new PostcardReader(content);
        _ = reader.ReadBytes(); // the key
        var length = (int)reader.ReadUInt32();
        return (reader.Position, reader.Position + length);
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
