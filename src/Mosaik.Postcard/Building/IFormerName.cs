namespace Mosaik.Postcard.Building;

/// <summary>An attribute that declares the former name of a member. The attribute itself is in a package that depends on this one.</summary>
internal interface IFormerName
{
    string Name { get; }
}
