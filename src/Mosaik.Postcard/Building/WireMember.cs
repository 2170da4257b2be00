using PolyType;
using PolyType.Abstractions;

namespace Mosaik.Postcard.Building;

/// <summary>A serialized property or field.</summary>
/// <param name="Property">The property or field.</param>
/// <param name="Parameter">The constructor parameter or initializer that sets the member, or null if it is set after construction.</param>
internal sealed record WireMember(IPropertyShape Property, IParameterShape? Parameter)
{
    /// <summary>
    /// Whether the member has no accessible setter or constructor parameter. <see cref="LateSetters"/> then sets the member after
    /// construction, by refilling a get-only collection or calling a non-public setter.
    /// </summary>
    public bool NeedsLateSetter => Parameter is null && !Property.HasSetter;

    /// <summary>The declared former name, or null. On a positional record, an attribute without a target belongs to the parameter.</summary>
    public string? FormerName =>
        (Property.AttributeProvider.GetCustomAttributes<Attribute>().OfType<IFormerName>().FirstOrDefault()
            ?? Parameter?.AttributeProvider.GetCustomAttributes<Attribute>().OfType<IFormerName>().FirstOrDefault())?.Name;

    /// <summary>
    /// Returns an object's serialized members in wire order. A property or field is serialized if it can be set through a constructor
    /// parameter of the same name and type, an initializer, a setter or <see cref="LateSetters"/>. Members are sorted by
    /// <c>PropertyShape.Order</c> if any member specifies it. Otherwise a positional record's parameters come first, followed by the other
    /// members in declaration order.
    /// </summary>
    public static List<WireMember> GetMembers(IObjectTypeShape shape)
    {
        var parameters = shape.Constructor?.Parameters ?? [];
        var members = new List<WireMember>();
        foreach (var parameter in parameters.Where(static p => p.Kind == ParameterKind.MethodParameter))
        {
            if (FindProperty(shape, parameter) is { } property)
                members.Add(new WireMember(property, parameter));
        }

        foreach (var property in shape.Properties)
        {
            if (members.Exists(m => m.Property == property))
                continue;
            var initializer = parameters.FirstOrDefault(
                p => p.Kind == ParameterKind.MemberInitializer && p.Name == property.Name);
            if (initializer is not null || property.HasSetter || LateSetters.CanSet(property))
                members.Add(new WireMember(property, initializer));
        }

        if ((shape.IsRecordType || shape.IsTupleType) && !HasExplicitOrder(shape))
            return members;
        var positions = shape.Properties.Select((p, i) => (p, i)).ToDictionary(x => x.p, x => x.i);
        return [.. members.OrderBy(m => positions[m.Property])];
    }

    /// <summary>Finds the property or field that corresponds to a constructor parameter.</summary>
    public static IPropertyShape? FindProperty(IObjectTypeShape shape, IParameterShape parameter) =>
        Match(shape, parameter, StringComparison.Ordinal) ?? Match(shape, parameter, StringComparison.OrdinalIgnoreCase);

    private static IPropertyShape? Match(IObjectTypeShape shape, IParameterShape parameter, StringComparison comparison) =>
        shape.Properties.FirstOrDefault(p => p.HasGetter
            && p.PropertyType.Type == parameter.ParameterType.Type
            && string.Equals(p.Name, parameter.Name, comparison));

    private static bool HasExplicitOrder(IObjectTypeShape shape) =>
        shape.Properties.Any(static p =>
            p.AttributeProvider.GetCustomAttribute<PropertyShapeAttribute>(inherit: true) is { Order: not 0 });
}
