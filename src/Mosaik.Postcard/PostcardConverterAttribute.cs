using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Postcard;

/// <summary>Specifies a custom postcard converter for a type.</summary>
/// <param name="converterType">
/// A class that derives from <see cref="PostcardConverter{T}"/> for the annotated type and has a public parameterless constructor.
/// </param>
[AttributeUsage(
    AttributeTargets.Class | AttributeTargets.Struct | AttributeTargets.Interface | AttributeTargets.Enum,
    Inherited = false)]
public sealed class PostcardConverterAttribute(
    [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicParameterlessConstructor)] Type converterType)
    : Attribute
{
    /// <summary>The converter's type.</summary>
    [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicParameterlessConstructor)]
    public Type ConverterType { get; } = converterType;
}
