namespace Mosaik.Postcard;

/// <summary>
/// The exception that <c>Decode</c> throws when postcard bytes cannot be decoded. <c>TryDecode</c> returns the same
/// information instead.
/// </summary>
public sealed class PostcardDecodeException : FormatException
{
    /// <summary>Creates the exception.</summary>
    /// <param name="type">The type that was to be decoded.</param>
    /// <param name="error">The reason.</param>
    /// <param name="offset">The offset at which the invalid item starts.</param>
    public PostcardDecodeException(Type type, PostcardError error, int offset)
        : this(type, error, offset, cause: null)
    {
    }

    internal PostcardDecodeException(Type type, PostcardError error, int offset, Exception? cause)
        : base(
            cause is null
                ? $"Cannot decode {type.GetDisplayName()}: {error} at offset {offset}."
                : $"{type.GetDisplayName()} rejected the decoded value that ends at offset {offset}: {cause.Message}",
            cause)
    {
        TargetType = type;
        Error = error;
        Offset = offset;
    }

    /// <summary>The type that was to be decoded.</summary>
    public Type TargetType { get; }

    /// <summary>The reason why decoding failed.</summary>
    public PostcardError Error { get; }

    /// <summary>The offset at which the invalid item starts.</summary>
    public int Offset { get; }
}
