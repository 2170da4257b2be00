namespace Mosaik.Postcard.Converters;

/// <summary>Writes the value that a member has when the input lacks it.</summary>
/// <param name="writer">The destination.</param>
/// <param name="createBlank">Creates an object without setting any member.</param>
internal delegate void MemberDefault<TOwner>(ref PostcardWriter writer, Func<TOwner> createBlank);

/// <summary>The encoded defaults of an object's trailing members, which data from an earlier version of the type may lack.</summary>
/// <remarks>
/// Defaults are kept as bytes and decoded like input, so no two objects share a mutable default, and a layout can record them.
/// </remarks>
internal sealed class MemberDefaults
{
    private readonly byte[]?[] _defaults;

    private MemberDefaults(byte[]?[] defaults) => _defaults = defaults;

    /// <summary>The default of a member; null if this member or a later one is required.</summary>
    public byte[]? this[int member] => _defaults[member];

    /// <summary>Evaluates the defaults. All converters of the type must be complete.</summary>
    public static MemberDefaults Of<T>(MemberWriter<T>[] members, Func<T> createBlank)
    {
        var defaults = new byte[]?[members.Length];
        for (var i = members.Length - 1; i >= 0; i--)
        {
            // An initializer such as Guid.NewGuid() would give every replica, and every read, a different value.
            if (members[i].Default is not { } source
                || Encode(source, createBlank) is not { } first
                || Encode(source, createBlank) is not { } second
                || !first.AsSpan().SequenceEqual(second))
                break;
            defaults[i] = first;
        }

        return new MemberDefaults(defaults);
    }

    private static byte[]? Encode<T>(MemberDefault<T> source, Func<T> createBlank)
    {
        var writer = new PostcardWriter([]);
        try
        {
            source(ref writer, createBlank);
            return writer.Written.ToArray();
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The constructor rejects blank arguments, or the default is not a valid value (null!): the member is required.
            return null;
        }
        finally
        {
            writer.Dispose();
        }
    }
}
