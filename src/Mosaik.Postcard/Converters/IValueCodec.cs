using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Postcard.Converters;

/// <summary>Writes and reads one built-in type. Implementations are empty structs, so that the JIT inlines the calls.</summary>
internal interface IValueCodec<T>
{
    /// <summary>The minimum encoded size of a value, in bytes.</summary>
    static virtual int MinimumSize => 1;

    static abstract void Write(ref PostcardWriter writer, T value);

    static abstract bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out T value);
}
