namespace Mosaik.Primitives;

/// <summary>
/// Declares that a release changes or removes a property of a JSON type on purpose, so that the compatibility check accepts the effect on
/// stored values. The attribute converts no value.
/// </summary>
/// <remarks>Remove the attribute after the rollout, so that the check protects the property again.</remarks>
/// <param name="property">The property's name in C# or in JSON. For a removed property, pass the name that it had.</param>
[AttributeUsage(AttributeTargets.Class | AttributeTargets.Struct, AllowMultiple = true)]
public sealed class IntendedChangeAttribute(string property) : Attribute
{
    /// <summary>The name of the changed or removed property.</summary>
    public string Property { get; } = property;
}
