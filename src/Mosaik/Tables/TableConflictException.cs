using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>Thrown when a transaction has conflicted with other writes for <see cref="CollectionOptions.WriteTimeout"/>. Nothing was written.</summary>
public sealed class TableConflictException : MosaikException
{
    internal TableConflictException(StoreId store, TimeSpan timeout)
        : base($"A transaction on the table {store:N} conflicted with other writes for {timeout} (CollectionOptions.WriteTimeout). Nothing was "
            + "written. Retry it, read fewer rows in it, or spread the writes over more keys.")
    {
    }

    /// <inheritdoc/>
    public override bool IsTransient => true;
}
