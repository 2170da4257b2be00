using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Postcard.Converters;

/// <summary>Throws the exception for a null value of a non-nullable type.</summary>
internal static class NullValue
{
    [DoesNotReturn]
    public static void Throw<T>() => throw new PostcardEncodeException(
        $"A null of type {typeof(T).GetDisplayName()} cannot be encoded. Declare the member as nullable; for an element or a type argument, use Optional<T>.");
}
