namespace Mosaik.Postcard;

/// <summary>Specifies why postcard bytes could not be decoded.</summary>
public enum PostcardError
{
    /// <summary>No error occurred.</summary>
    None = 0,

    /// <summary>The input ends in the middle of a value, or a length exceeds the remaining input.</summary>
    EndOfInput = 1,

    /// <summary>A varint has too many bytes or bits for its width.</summary>
    VarintRange = 2,

    /// <summary>A bool is neither 0 nor 1.</summary>
    InvalidBool = 3,

    /// <summary>An option tag is neither 0 nor 1.</summary>
    InvalidOption = 4,

    /// <summary>An enum or union variant, or the family of an address, is unknown.</summary>
    InvalidVariant = 5,

    /// <summary>A string is not valid UTF-8.</summary>
    InvalidUtf8 = 6,

    /// <summary>A char is not exactly one Unicode scalar value.</summary>
    InvalidChar = 7,

    /// <summary>
    /// The bytes are well formed, but the value is invalid for the type: for example, an invalid timestamp, a duration
    /// outside the range of the .NET type, or a value that the constructor rejects.
    /// </summary>
    InvalidValue = 8,

    /// <summary>Values are nested more than <see cref="PostcardReader.MaxDepth"/> levels deep.</summary>
    TooDeep = 9,

    /// <summary>
    /// A byte sequence exceeds the caller's maximum length, or a collection has too many zero-size elements (see
    /// <see cref="PostcardReader.MaxEmptyElements"/>).
    /// </summary>
    TooLarge = 10,

    /// <summary>
    /// The reader requires canonical form, and the bytes are not canonical. See
    /// docs/protocol/postcard.md#canonical-form.
    /// </summary>
    NotCanonical = 11,
}
