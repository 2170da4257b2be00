namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>
/// The alignment unit of a journal (docs/protocol/storage.md). Each batch starts at a block boundary, so that a write never touches a block that
/// holds an earlier batch. A torn write can therefore corrupt only the batch that is being written.
/// </summary>
internal static class JournalBlock
{
    /// <summary>The block size in bytes, which is a multiple of every sector size in use.</summary>
    public const int Size = 4096;

    /// <summary>The storage format version. This release reads and writes only this version.</summary>
    public const uint FormatVersion = 1;

    public static long RoundUp(long bytes) => (bytes + Size - 1) / Size * Size;
}
