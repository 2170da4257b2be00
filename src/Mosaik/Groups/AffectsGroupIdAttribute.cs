namespace Mosaik.Groups;

/// <summary>
/// Marks an option whose value is part of the <see cref="Primitives.GroupId"/>. All members must use the same value;
/// nodes with different values join different groups.
/// </summary>
[AttributeUsage(AttributeTargets.Property)]
public sealed class AffectsGroupIdAttribute : Attribute;
