namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>
/// The unit of a journal (docs/protocol/storage.md). Each batch begins on a block of its own, so that nothing that was flushed is ever
/// written again: a disk that loses power tears only what it is writing.
/// </summary>
internal static class JournalBlock
{
    /// <summary>Bytes; a multiple of every sector size in use.</summary>
    public const int Size = 4096;

    /// <summary>The format that this version writes; it reads no other.</summary>
    public const uint Format = 1;

    /// <summary>How many bytes something takes when the next thing begins on a block of its own.</summary>
    public static long RoundUp(long bytes) => (bytes + Size - 1) / Size * Size;
}
