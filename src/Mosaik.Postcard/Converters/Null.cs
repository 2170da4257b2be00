using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Postcard.Converters;

/// <summary>The one message for a null where the type promises a value.</summary>
internal static class Null
{
    [DoesNotReturn]
    public static void Refuse<T>() => throw new PostcardEncodeException(
        $"A null of type {typeof(T)} cannot be encoded. Declare the member as nullable; for an element or a type argument, use Optional<T>.");
}
