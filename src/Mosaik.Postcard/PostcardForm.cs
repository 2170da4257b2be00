namespace Mosaik.Postcard;

/// <summary>Specifies how strictly input is validated during decoding.</summary>
public enum PostcardForm
{
    /// <summary>Accepts over-long varints, unsorted sets and trailing bytes after the value.</summary>
    Lenient = 0,

    /// <summary>
    /// Accepts only the canonical encoding: shortest varints, strictly ascending sets and maps, and no trailing bytes.
    /// Signed and hashed structures are read in this form.
    /// </summary>
    Canonical = 1,

    /// <summary>
    /// Like <see cref="Lenient"/>, but also accepts data written by an older or newer version of the type. The input must be exactly one
    /// complete value. Trailing members that are missing from the top-level record or union case get their default values, provided that
    /// each is nullable or has a constant default. If the input has extra trailing members, <see cref="PostcardResult.Offset"/> is the
    /// position at which they start. Do not use this form for map or set keys, or for input that may have been truncated.
    /// </summary>
    Delimited = 2,
}
