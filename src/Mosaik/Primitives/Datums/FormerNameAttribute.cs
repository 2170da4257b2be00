using Mosaik.Postcard.Building;

namespace Mosaik.Primitives;

/// <summary>
/// Declares the former name of a renamed property. Mosaik keeps reading and writing the property's JSON under that name, so stored values,
/// indexes and older releases are unaffected. Other serializers, such as that of ASP.NET Core, use the new name. With postcard, the attribute
/// tells a renamed member from another member that takes its position, which is refused.
/// </summary>
/// <remarks>Keep the attribute for as long as the data exists. If you rename the property again, keep the first name.</remarks>
/// <param name="name">The property's former name in C#. The naming policy of the JSON format applies to it.</param>
[AttributeUsage(AttributeTargets.Property | AttributeTargets.Field | AttributeTargets.Parameter)]
public sealed class FormerNameAttribute(string name) : Attribute, IFormerName
{
    /// <summary>The property's former name in C#.</summary>
    public string Name { get; } = name;
}
