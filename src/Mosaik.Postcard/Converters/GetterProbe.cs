using System.Collections;
using PolyType.Abstractions;

namespace Mosaik.Postcard.Converters;

/// <summary>
/// Checks whether a get-only property keeps its value through a serialization round trip. A property that is computed from serialized data
/// keeps its value, but a property that exposes an unserialized private field does not.
/// </summary>
/// <remarks>The round trip is not checked on every write, but only when the property holds more data than in any earlier check.</remarks>
internal abstract class GetterProbe<TOwner>(string name)
{
    private int _verifiedSize;

    public string Name => name;

    /// <summary>
    /// The largest <see cref="GetSize"/> result for which the round trip has been verified. Concurrent updates are harmless, because a lost
    /// update only causes the check to be repeated.
    /// </summary>
    public int VerifiedSize
    {
        get => Volatile.Read(ref _verifiedSize);
        set => Volatile.Write(ref _verifiedSize, value);
    }

    /// <summary>
    /// Measures how much data the property holds: the count for a collection, 0 for a default or empty value, and 1 for any other value.
    /// Returns null if the getter throws.
    /// </summary>
    public abstract int? GetSize(TOwner owner);

    /// <summary>
    /// Whether the property is serialized, but the constructor gave it a different value in the deserialized <paramref name="copy"/>.
    /// </summary>
    public abstract bool IsChanged(TOwner owner, TOwner copy);
}

internal sealed class GetterProbe<TOwner, T>(string name, Getter<TOwner, T> getter, bool isSerialized) : GetterProbe<TOwner>(name)
{
    public override bool IsChanged(TOwner owner, TOwner copy) => isSerialized && !EqualityComparer<T>.Default.Equals(getter(ref owner), getter(ref copy));

    public override int? GetSize(TOwner owner)
    {
        // A serialized property or a scalar needs only one check with a non-default value, so the getter need not be called again.
        if (VerifiedSize > 0 && (isSerialized || typeof(T).IsPrimitive || typeof(T) == typeof(decimal)))
            return VerifiedSize;
        try
        {
            var value = getter(ref owner);
            return EqualityComparer<T>.Default.Equals(value, default) ? 0 : value switch
            {
                ICollection collection => collection.Count,
                IEnumerable sequence => HasAny(sequence) ? 1 : 0,
                _ => 1,
            };
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return null; // the getter may legitimately throw in this object state, so skip the check
        }
    }

    private static bool HasAny(IEnumerable sequence)
    {
        if (sequence is string text)
            return text.Length > 0;
        var enumerator = sequence.GetEnumerator();
        using (enumerator as IDisposable)
            return enumerator.MoveNext();
    }
}
