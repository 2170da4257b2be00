using PolyType;
using PolyType.Abstractions;

namespace Mosaik.Postcard.Building;

/// <summary>A property or field that is on the wire.</summary>
/// <param name="Property">The property or field.</param>
/// <param name="Parameter">What sets it while the object is constructed: a parameter or an initializer; null = its setter.</param>
internal sealed record WireMember(IPropertyShape Property, IParameterShape? Parameter)
{
    /// <summary>Whether the member is set by <see cref="LateSetters"/>.</summary>
    public bool IsLate => Parameter is null && !Property.HasSetter;

    /// <summary>
    /// What is on the wire of an object: every property or field that can be set, by a constructor parameter of the same name and
    /// type, an initializer, a setter or <see cref="LateSetters"/>.
    /// Order: ascending PropertyShape.Order where one is set; otherwise the parameters of a
    /// positional record, then the declaration.
    /// </summary>
    public static List<WireMember> Of(IObjectTypeShape shape)
    {
        var parameters = shape.Constructor?.Parameters ?? [];
        var members = new List<WireMember>();
        foreach (var parameter in parameters.Where(static p => p.Kind == ParameterKind.MethodParameter))
        {
            if (Find(shape, parameter) is { } property)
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

    /// <summary>The property or field that has the value of a constructor parameter.</summary>
    public static IPropertyShape? Find(IObjectTypeShape shape, IParameterShape parameter) =>
        Match(shape, parameter, StringComparison.Ordinal) ?? Match(shape, parameter, StringComparison.OrdinalIgnoreCase);

    private static IPropertyShape? Match(IObjectTypeShape shape, IParameterShape parameter, StringComparison comparison) =>
        shape.Properties.FirstOrDefault(p => p.HasGetter
            && p.PropertyType.Type == parameter.ParameterType.Type
            && string.Equals(p.Name, parameter.Name, comparison));

    private static bool HasExplicitOrder(IObjectTypeShape shape) =>
        shape.Properties.Any(static p =>
            p.AttributeProvider.GetCustomAttribute<PropertyShapeAttribute>(inherit: true) is { Order: not 0 });
}
