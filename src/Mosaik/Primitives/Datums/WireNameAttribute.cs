namespace Mosaik.Primitives;

/// <summary>
/// Gives a type a stable name on the wire, in Rust notation such as <c>my_crate::PriceUpdate</c>. Default stream ids
/// are derived from this name. Apply it to every type that programs share: without it, renaming or moving the type
/// changes the derived ids.
/// </summary>
/// <param name="name">
/// The wire name. For a generic type, omit the type arguments, which are appended in angle brackets.
/// </param>
[AttributeUsage(
    AttributeTargets.Class | AttributeTargets.Struct | AttributeTargets.Enum | AttributeTargets.Interface, Inherited = false)]
public sealed class WireNameAttribute(string name) : Attribute
{
    /// <summary>The wire name of the type.</summary>
    public string Name { get; } = name;
}
