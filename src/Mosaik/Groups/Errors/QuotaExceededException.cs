using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// Thrown when a write is rejected before submission because it would exceed the memory or disk quota on this node or on a voter. The write
/// has no effect. Reads and removals still work, and writes are accepted again as soon as enough space is available.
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
