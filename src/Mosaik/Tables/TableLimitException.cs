using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>Thrown when a key, a value or a transaction exceeds a limit of a table. The message states the limit. Nothing was written.</summary>
public sealed class TableLimitException : MosaikException
{
    internal TableLimitException(string message)
        : base(message)
    {
    }
}
