using Mosaik.Postcard;

namespace Mosaik.Primitives;

/// <summary>
/// A message, command or query could not be serialized, so it was not sent. The call that supplied the value throws
/// this exception.
/// </summary>
public sealed class DatumEncodingException : MosaikException
{
    internal DatumEncodingException(object? datum, Exception cause)
        : base($"A value of type {datum?.GetType().GetDisplayName() ?? "null"} cannot be encoded: {cause.Message}", cause) => Datum = datum;

    /// <summary>Repeats an exception with another message.</summary>
    internal DatumEncodingException(string message, DatumEncodingException original)
        : base(message, original.InnerException ?? original) => Datum = original.Datum;

    /// <summary>The value that could not be serialized.</summary>
    public object? Datum { get; }
}
