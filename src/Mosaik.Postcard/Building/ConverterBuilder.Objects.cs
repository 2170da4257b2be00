using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Text;
using Mosaik.Postcard.Converters;
using PolyType.Abstractions;

namespace Mosaik.Postcard.Building;

internal sealed partial class ConverterBuilder
{
    // Computed properties are not serialized. A property that stores a value but cannot be set is rejected, because the value would be
    // lost. If metadata does not show whether a property is computed, ProbingConverter checks for data loss during serialization.
    public override object? VisitObject<T>(IObjectTypeShape<T> objectShape, object? state = null)
    {
        if (IsOptional(typeof(T)))
            return objectShape.Properties.Single(p => p.Name == nameof(Optional<int>.Value)).Accept(this, OptionalValue);
        if (IsUnmapped(typeof(T)))
            throw Unsupported<T>("the postcard format has no representation for this type");
        if (objectShape.Constructor is not { } constructor)
            throw Unsupported<T>("it has no public constructor, no constructor with [ConstructorShape], and no declared "
                + "derived types");

        var parameters = constructor.Parameters;
        foreach (var parameter in parameters.Where(static p => p.Kind == ParameterKind.MethodParameter))
        {
            if (WireMember.Find(objectShape, parameter) is null)
            {
                throw Unsupported<T>("no readable property or field has both the name and the type of the constructor parameter "
                    + $"'{parameter.Name}', {parameter.ParameterType.Type.DisplayName()}");
            }
        }

        var members = WireMember.Of(objectShape);
        foreach (var property in objectShape.Properties)
        {
            var member = members.Find(m => m.Property == property);
            if (member is null && HiddenState.IsStoredIn(property))
                throw UnsettableMember<T>(property.Name);
            if (member is not null && !property.HasGetter)
                throw Unsupported<T>($"the member '{property.Name}' has a setter but no getter");
            if (member is { Parameter: null, IsLate: false } && parameters.Count > 0)
                throw Unsupported<T>($"the member '{property.Name}' cannot be set while the object is constructed");
        }

        if (members.Count == 0 && !ReferenceEquals(state, Variant) && HiddenState.ExistsIn(typeof(T)))
            throw Unsupported<T>("none of its state is publicly readable and settable, so it would be deserialized empty");
        var converter = (PostcardConverter<T>)constructor.Accept(this, members)!; // VisitConstructor returns a converter
        GetterProbe<T>[] probes =
        [
            .. objectShape.Properties.Where(p => p.HasGetter && !members.Exists(m => m.Property == p) && HiddenState.MayBeExposedBy(p))
                .Select(p => (GetterProbe<T>)p.Accept(this, Probe)!), // VisitProperty returns a probe
            .. members.Where(m => custom.Count == 0 && HiddenState.MayBeConvertedTwice(m)).Select(m => (GetterProbe<T>)m.Property.Accept(this, ExactProbe)!),
        ];
        return probes.Length == 0 ? converter : new ProbingConverter<T>(converter, probes);
    }

    public override object? VisitConstructor<TDeclaringType, TArgumentState>(
        IConstructorShape<TDeclaringType, TArgumentState> constructorShape, object? state = null)
    {
        var members = (List<WireMember>)state!; // passed by VisitObject
        var writers = new MemberWriter<TDeclaringType>[members.Count];
        var readers = new object[members.Count];
        for (var i = 0; i < members.Count; i++)
        {
            _path.Push($"{typeof(TDeclaringType).Name}.{members[i].Property.Name}");
            (writers[i], readers[i]) = ((MemberWriter<TDeclaringType>, object))members[i].Property.Accept(this, members[i])!; // VisitProperty returns the pair
            writers[i].Name = members[i].Property.Name;
            _path.Pop();
        }

        if (constructorShape.Parameters.Count == 0)
        {
            return new MutableObjectConverter<TDeclaringType>(
                constructorShape.GetDefaultConstructor(),
                writers,
                Array.ConvertAll(readers, static r => r is LateMember<TDeclaringType> late ? late.Reader() : (MemberReader<TDeclaringType>)r));
        }

        var (createArguments, create) = (constructorShape.GetArgumentStateConstructor(), constructorShape.GetParameterizedConstructor());
        if (!members.Exists(static m => m.IsLate))
        {
            return new ConstructedObjectConverter<TDeclaringType, TArgumentState>(
                createArguments, create, writers, Array.ConvertAll(readers, static r => (MemberReader<TArgumentState>)r));
        }

        return new ConstructedObjectConverter<TDeclaringType, LateArguments<TDeclaringType, TArgumentState>>(
            () => new() { Arguments = createArguments() },
            (ref state) => state.Construct(create),
            writers,
            Array.ConvertAll(readers, static r => r is LateMember<TDeclaringType> late
                ? late.Reader<TArgumentState>()
                : new EarlyMemberReader<TDeclaringType, TArgumentState>((MemberReader<TArgumentState>)r)));
    }

    public override object? VisitProperty<TDeclaringType, TPropertyType>(
        IPropertyShape<TDeclaringType, TPropertyType> propertyShape, object? state = null)
    {
        if (ReferenceEquals(state, Probe) || ReferenceEquals(state, ExactProbe))
            return new GetterProbe<TDeclaringType, TPropertyType>(propertyShape.Name, propertyShape.GetGetter(), isSerialized: ReferenceEquals(state, ExactProbe));
        var annotations = ElementAnnotations.Of(propertyShape);
        var converter = annotations.HasNoNulls ? ConverterWithoutNulls(propertyShape.PropertyType) : ConverterOf(propertyShape.PropertyType);
        if (ReferenceEquals(state, OptionalValue))
            return new OptionalConverter<TPropertyType>(converter);

        // A custom converter handles null itself.
        if (converter.GetType().Assembly == typeof(PostcardConverter).Assembly && annotations.Unsupported is { } nullable)
            throw Unsupported<TDeclaringType>($"elements of '{propertyShape.Name}' may be null, which postcard supports only for strings and "
                + $"Optional<{nullable.Name}>");
        var member = (WireMember)state!; // passed by VisitConstructor
        var isOption = IsOption(propertyShape);
        var getter = propertyShape.GetGetter();
        var writer = isOption
            ? new NullableMemberWriter<TDeclaringType, TPropertyType>(getter, converter)
            : converter.CreateMemberWriter(getter);
        var reader = member.Parameter is { } parameter
            ? parameter.Accept(this, (converter, isOption))! // VisitParameter returns a reader
            : member.IsLate ? new LateMember<TDeclaringType, TPropertyType>(LateSetters.Of(propertyShape), converter, isOption)
            : CreateReader(propertyShape.GetSetter(), converter, isOption);
        (writer.Converter, writer.IsOption) = (converter, isOption);
        writer.Default = DefaultOf(propertyShape, member.Parameter, writer, converter, isOption);
        return (writer, reader);
    }

    public override object? VisitParameter<TArgumentState, TParameterType>(
        IParameterShape<TArgumentState, TParameterType> parameterShape, object? state = null)
    {
        var (converter, isOption) = ((PostcardConverter<TParameterType>, bool))state!; // passed by VisitProperty, for the same type
        return CreateReader(parameterShape.GetSetter(), converter, isOption);
    }

    private static readonly object OptionalValue = new();
    private static readonly object Probe = new(), ExactProbe = new();

    // The visitor state for a union case that is represented by the union type itself, as in F#. Such a case skips the check for lost
    // private state, because its only private state is the tag, which the union converter serializes.
    private static readonly object Variant = new();

    private static object CreateReader<TOwner, T>(Setter<TOwner, T> setter, PostcardConverter<T> converter, bool isOption) =>
        isOption
            ? new NullableMemberReader<TOwner, T>(setter, converter)
            : converter.CreateMemberReader(setter);

    private static MemberDefault<TOwner>? DefaultOf<TOwner, T>(
        IPropertyShape<TOwner, T> property, IParameterShape? parameter, MemberWriter<TOwner> member, PostcardConverter<T> converter,
        bool isOption)
    {
        if (property.DeclaringType.IsTupleType)
            return null;
        if (parameter is { Kind: ParameterKind.MethodParameter, HasDefaultValue: true })
        {
            var value = parameter.DefaultValue is T given ? given : default;
            return (ref writer, _) =>
            {
                if (isOption)
                    writer.WriteOption(value is not null);
                if (!isOption || value is not null)
                    converter.Write(ref writer, in value!); // the converter rejects an unsupported null
            };
        }

        // If data from an older version lacks a nullable member, the member is read as null even if it has an initializer. This avoids
        // running the constructor to find the default.
        if (isOption)
            return static (ref writer, _) => writer.WriteOption(false);
        if (property.PropertyType is IOptionalTypeShape || IsOptional(typeof(T)))
            return (ref writer, _) => converter.Write(ref writer, default!); // the default of an option type is "none"
        if (parameter is { Kind: ParameterKind.MethodParameter } or { IsRequired: true })
            return null;
        return (ref writer, createBlank) =>
        {
            var blank = createBlank();
            member.Write(ref writer, ref blank);
        };
    }

    private static bool IsOptional(Type type) => type.IsGenericType && type.GetGenericTypeDefinition() == typeof(Optional<>);

    // Whether a member is a nullable reference, which is encoded as a postcard option. Tuple elements and members declared as a type
    // parameter (T or T?) never qualify, because their nullability is not reliably known: run-time types do not record the annotations of
    // type arguments, and PolyType's shape providers report type parameters inconsistently.
    private static bool IsOption(IPropertyShape property) =>
        !property.PropertyType.Type.IsValueType
        && !property.IsGetterNonNullable
        && !property.DeclaringType.IsTupleType
        && !IsOfTypeParameter(property);

    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification =
        "The shape refers to the member, so the trimmer keeps it in the definition as well.")]
    private static bool IsOfTypeParameter(IPropertyShape property)
    {
        if (property.MemberInfo is not { DeclaringType: { IsGenericType: true } closed } member)
            return false;
        var definition = closed.GetGenericTypeDefinition().GetMemberWithSameMetadataDefinitionAs(member);
        return (definition is PropertyInfo p ? p.PropertyType : ((FieldInfo)definition).FieldType).IsGenericParameter;
    }

    // Whether postcard has no encoding for the type. These types need an explicit check, because PolyType describes them as empty objects.
    private static bool IsUnmapped(Type type) =>
        type == typeof(object) || type == typeof(Half) || type == typeof(StringBuilder)
        || type.IsPointer || type.IsAssignableTo(typeof(Delegate)) || type.IsAssignableTo(typeof(Exception))
        || type.IsAssignableTo(typeof(System.Reflection.MemberInfo));
}
