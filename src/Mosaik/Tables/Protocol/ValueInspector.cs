using System.Runtime.CompilerServices;
using Mosaik.Codecs.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol;

/// <summary>Compares the values of one table for the checks of a transaction, which spans tables of several types.</summary>
internal abstract class ValueInspector
{
    public abstract StoreId Store { get; }

    /// <summary>Whether an object differs from the bytes that it was decoded from, or was encoded to.</summary>
    public abstract bool IsModified(object value, ReadOnlySpan<byte> stored);

    /// <inheritdoc cref="ValueCodec{T}.IsEquivalent(ReadOnlySpan{byte}, ReadOnlySpan{byte})"/>
    public abstract bool IsEquivalent(ReadOnlySpan<byte> stored, ReadOnlySpan<byte> encoded);
}

/// <inheritdoc/>
internal sealed class ValueInspector<TValue>(ValueCodec<TValue> codec) : ValueInspector
{
    /// <summary>Whether a function could modify a value that it has received or saved. Other values are not tracked.</summary>
    public bool IsMutable { get; } = RuntimeHelpers.IsReferenceOrContainsReferences<TValue>() && !Immutability.IsImmutable(typeof(TValue));

    public override StoreId Store => codec.Store;

    public override bool IsModified(object value, ReadOnlySpan<byte> stored)
    {
        byte[]? current;
        try
        {
            if (stored.SequenceEqual(codec.Capture((TValue)value)))
                return false;
            current = codec.Encode((TValue)value);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            current = null; // the value counts as modified, unless a fresh copy cannot be encoded either
        }

        // Another release may have stored other members, so a fresh copy is the reference. Two fresh copies differ if a member depends on the
        // clock or is random, and nothing can be concluded then.
        return !stored.SequenceEqual(current) && Reencode(stored) is { } original
            && !original.AsSpan().SequenceEqual(current) && original.AsSpan().SequenceEqual(Reencode(stored));
    }

    public override bool IsEquivalent(ReadOnlySpan<byte> stored, ReadOnlySpan<byte> encoded) => codec.IsEquivalent(stored, encoded);

    // Returns null for a row that this release can read, but could not write. Reading such a row must not fail a transaction.
    private byte[]? Reencode(ReadOnlySpan<byte> stored)
    {
        try
        {
            return codec.Encode(codec.Decode(stored));
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return null;
        }
    }
}
