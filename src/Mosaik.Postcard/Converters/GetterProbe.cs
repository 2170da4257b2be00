using System.Collections;
using PolyType.Abstractions;

namespace Mosaik.Postcard.Converters;

/// <summary>
/// Checks whether a get-only member survives a round trip. It may be computed from serialized data, or expose a private field that is lost.
/// </summary>
internal abstract class GetterProbe<TOwner>(string name)
{
    private int _verifiedSize;

    public string Name => name;

    /// <summary>The largest <see cref="GetSize"/> that has survived a round trip. A race between threads only causes a repeated check.</summary>
    public int VerifiedSize
    {
        get => Volatile.Read(ref _verifiedSize);
        set => Volatile.Write(ref _verifiedSize, value);
    }

    /// <summary>Returns a collection's count, 0 for a default or empty value, 1 for any other value, or null if the getter throws.</summary>
    public abstract int? GetSize(TOwner owner);

    /// <summary>Whether the member is serialized but has a different value in the deserialized <paramref name="copy"/>.</summary>
    public abstract bool IsChanged(TOwner owner, TOwner copy);
}

/// <inheritdoc/>
internal sealed class GetterProbe<TOwner, T>(string name, Getter<TOwner, T> getter, bool isSerialized) : GetterProbe<TOwner>(name)
{
    /// <inheritdoc/>
    public override bool IsChanged(TOwner owner, TOwner copy) => isSerialized && !EqualityComparer<T>.Default.Equals(getter(ref owner), getter(ref copy));

    /// <inheritdoc/>
    public override int? GetSize(TOwner owner)
    {
        // A scalar's size cannot exceed 1, so its getter need not run again.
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
            return null; // inconclusive: an application's getter may be invalid in this state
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
