namespace Mosaik.Postcard.Converters;

/// <summary>
/// Writes the default value of a property or field. The default is used when the serialized data does not include that member.
/// </summary>
/// <param name="writer">The destination.</param>
/// <param name="createDefault">Creates an object without setting any member.</param>
internal delegate void DefaultValueWriter<TOwner>(ref PostcardWriter writer, Func<TOwner> createDefault);

/// <summary>
/// The encoded default values of an object's trailing properties and fields. Data written by an earlier version of the type may lack these
/// members.
/// </summary>
/// <remarks>
/// Defaults are stored as bytes and decoded on each use, so objects never share a mutable default value. The same bytes are recorded in the
/// type's schema (its layout).
/// </remarks>
internal static class MemberDefaults
{
    /// <summary>Evaluates the defaults. Call this only after the converters of all members have been built.</summary>
    /// <returns>The encoded default of each member, or null if that member or any later member is required.</returns>
    public static byte[]?[] Evaluate<T>(MemberWriter<T>[] members, Func<T> createDefault)
    {
        var defaults = new byte[]?[members.Length];
        for (var i = members.Length - 1; i >= 0; i--)
        {
            // Evaluate the default twice, and treat the member as required if the results differ. An initializer such as Guid.NewGuid()
            // would otherwise produce a different value on every replica and every read.
            if (members[i].DefaultWriter is not { } writeDefault
                || Encode(writeDefault, createDefault) is not { } first
                || Encode(writeDefault, createDefault) is not { } second
                || !first.AsSpan().SequenceEqual(second))
                break;
            defaults[i] = first;
        }

        return defaults;
    }

    private static byte[]? Encode<T>(DefaultValueWriter<T> writeDefault, Func<T> createDefault)
    {
        var writer = new PostcardWriter([]);
        try
        {
            writeDefault(ref writer, createDefault);
            return writer.Written.ToArray();
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // Treat the member as required. Either the constructor rejected default arguments, or the default value cannot be encoded (for
            // example, a property initialized with "null!").
            return null;
        }
        finally
        {
            writer.Dispose();
        }
    }
}
