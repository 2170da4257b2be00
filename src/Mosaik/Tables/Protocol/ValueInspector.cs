using System.Runtime.CompilerServices;
using System.Text.Json;
using Mosaik.Codecs.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol;

/// <summary>Compares the values of one table for the checks of a transaction, which spans tables of several types.</summary>
internal abstract class ValueInspector
{
    public abstract StoreId Store { get; }

    /// <summary>Returns whether an object differs from the bytes that it was decoded from, or was encoded to.</summary>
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

        // Another release may have stored other members, so a fresh copy is the reference.
        if (stored.SequenceEqual(current) || Reencode(stored) is not { } original || original.AsSpan().SequenceEqual(current))
            return false;
        if (current is null)
            return true;

        // This comparison ignores computed properties, which may depend on the clock or be random. It is exact if it accepts the fresh copy.
        if (codec.JsonContract is not null && codec.IsEquivalent(stored, original))
            return !codec.IsEquivalent(stored, current);
        var second = Reencode(stored);

        // Two fresh copies differ if a converter of an object is random, as with encryption. A coarse clock may have ticked since the value
        // was encoded, so the value is encoded again between two copies.
        return original.AsSpan().SequenceEqual(second)
            || (DiffersInStableMember(original, current, second) && DiffersInStableMember(original, codec.Encode((TValue)value), Reencode(stored)));
    }

    public override bool IsEquivalent(ReadOnlySpan<byte> stored, ReadOnlySpan<byte> encoded) => codec.IsEquivalent(stored, encoded);

    // Compares JSON token by token, and skips the values in which the two copies disagree. Other formats store no computed members.
    private static bool DiffersInStableMember(ReadOnlySpan<byte> firstCopy, ReadOnlySpan<byte> value, ReadOnlySpan<byte> secondCopy)
    {
        if (firstCopy is not [(byte)'{' or (byte)'[', ..])
            return false;
        Utf8JsonReader first = new(firstCopy), actual = new(value), second = new(secondCopy);
        try
        {
            while (first.Read() && actual.Read() && second.Read() && first.TokenType == second.TokenType)
            {
                var isEqual = first.TokenType == actual.TokenType && first.ValueSpan.SequenceEqual(actual.ValueSpan);
                if (!isEqual && first.ValueSpan.SequenceEqual(second.ValueSpan))
                    return true;
            }

            return false;
        }
        catch (JsonException)
        {
            return false; // the bytes are not JSON
        }
    }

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
