namespace Mosaik.Primitives;

/// <summary>A serialized message or command exceeds its size limit, so it was not sent.</summary>
public sealed class DatumTooLargeException : MosaikException
{
    /// <param name="size">Encoded size.</param>
    /// <param name="limit">Largest size allowed.</param>
    /// <param name="setting">The option that sets the limit, or null for the fixed message size limit.</param>
    /// <param name="qualifier">Text to insert before the size in the exception message, such as "at least ".</param>
    internal DatumTooLargeException(int size, int limit, string? setting = "MaxDatumBytes", string qualifier = "")
        : base(setting is null
            ? $"The encoded value is {qualifier}{size} bytes, but a message is limited to {limit}. Send smaller values."
            : $"The encoded value is {qualifier}{size} bytes, but {setting} is {limit}. Send smaller values, or raise the limit on all nodes.")
    {
        Size = size;
        Limit = limit;
    }

    internal DatumTooLargeException(string message, int size, int limit)
        : base(message) => (Size, Limit) = (size, limit);

    /// <summary>The size of the serialized value in bytes, or a lower bound if serialization was stopped at the limit.</summary>
    public int Size { get; }

    /// <summary>The maximum allowed size in bytes.</summary>
    public int Limit { get; }

    /// <summary>Creates the exception for a value whose encoding was stopped at the limit.</summary>
    internal static DatumTooLargeException FromMinimumSize(long size, int limit, string? setting = "MaxDatumBytes") =>
        new((int)Math.Min(size, int.MaxValue), limit, setting, qualifier: "at least ");
}
