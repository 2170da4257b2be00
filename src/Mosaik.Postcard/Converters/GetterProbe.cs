using System.Collections;
using PolyType.Abstractions;

namespace Mosaik.Postcard.Converters;

/// <summary>A member with a getter alone that may show a private field: computed from what is sent, or about to be lost.</summary>
internal abstract class GetterProbe<TOwner>(string name)
{
    private int _proven;

    public string Name => name;

    /// <summary>The largest <see cref="SizeIn"/> that a copy has had as well. Threads may overwrite each other: it is tried again then.</summary>
    public int Proven
    {
        get => Volatile.Read(ref _proven);
        set => Volatile.Write(ref _proven, value);
    }

    /// <summary>How much the member shows: the count of a collection, else 1 for anything but nothing. Null if its getter fails.</summary>
    public abstract int? SizeIn(TOwner owner);

    /// <summary>Whether the member is serialized and still has another value in a copy.</summary>
    public abstract bool IsChanged(TOwner owner, TOwner copy);
}

/// <inheritdoc/>
internal sealed class GetterProbe<TOwner, T>(string name, Getter<TOwner, T> getter, bool isSerialized) : GetterProbe<TOwner>(name)
{
    /// <inheritdoc/>
    public override bool IsChanged(TOwner owner, TOwner copy) => isSerialized && !EqualityComparer<T>.Default.Equals(getter(ref owner), getter(ref copy));

    /// <inheritdoc/>
    public override int? SizeIn(TOwner owner)
    {
        // A number has no larger size to prove, so its getter need not run again.
        if (Proven > 0 && (isSerialized || typeof(T).IsPrimitive || typeof(T) == typeof(decimal)))
            return Proven;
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
            return null; // code of the program that is not on the wire, and may not be meant for this state: it proves nothing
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
