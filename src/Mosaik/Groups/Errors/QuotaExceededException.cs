using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// A write was refused before it was submitted, because it would exceed the memory quota or the disk quota of this node or of a voter. The
/// write has had no effect. Reads and removals continue, and writes resume automatically when there is room.
/// </summary>
public sealed class QuotaExceededException : MosaikException
{
    internal QuotaExceededException(string message)
        : base(message)
    {
    }

    /// <inheritdoc/>
    public override bool IsTransient => true;
}
