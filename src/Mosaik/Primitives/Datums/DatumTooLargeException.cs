namespace Mosaik.Primitives;

/// <summary>An encoded datum or command is larger than its limit; nothing of it was sent.</summary>
public sealed class DatumTooLargeException : MosaikException
{
    /// <param name="size">Encoded size.</param>
    /// <param name="limit">Largest size allowed.</param>
    /// <param name="setting">Which option says so; null = no message takes more.</param>
    internal DatumTooLargeException(int size, int limit, string? setting = "MaxDatumBytes")
        : base(setting is null
            ? $"The encoded value is {size} bytes, but a message is limited to {limit}. Send smaller values."
            : $"The encoded value is {size} bytes, but {setting} is {limit}. Send smaller values, or raise the limit on all nodes.")
    {
        Size = size;
        Limit = limit;
    }

    /// <summary>Encoded size in bytes.</summary>
    public int Size { get; }

    /// <summary>Largest size allowed in bytes.</summary>
    public int Limit { get; }
}
