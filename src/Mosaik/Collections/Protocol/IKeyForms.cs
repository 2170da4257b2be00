namespace Mosaik.Collections.Protocol;

/// <summary>
/// Finds keys that are equal in .NET, although their bytes differ: decimals with other scales, and times of other kinds. Each such encoding
/// is a <i>form</i> of the key. Replicas compare bytes, as Rust nodes and stored logs do, so a handle must look for the form that is stored.
/// </summary>
internal interface IKeyForms
{
    /// <summary>Returns the same bytes for all forms of a key.</summary>
    byte[] Normalize(ReadOnlySpan<byte> key);
}
