using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Text;
using Mosaik.Postcard.Converters;
using PolyType.Abstractions;

namespace Mosaik.Postcard.Building;

// Builds the postcard converter for a class, struct or tuple from its shape (PolyType metadata). Each Accept call invokes the next step, with
// its input in "state": VisitObject validates the type and selects the serialized members, VisitConstructor assembles the converter, and
// VisitProperty (with VisitParameter) creates the writer and the reader of one member.
//
// A late member has neither a constructor parameter nor an accessible setter. It is set after construction, through a non-public setter or
// by refilling a get-only collection.
internal sealed partial class ConverterBuilder
{
    // Visitor states that make VisitProperty return a converter for Optional<T> or a probe (see CreateProbes), instead of a writer and a reader.
    private static readonly object OptionalValueState = new(), GetterProbeState = new(), SerializedMemberProbeState = new();

    // The visitor state for a union case that is represented by the union type itself, as in F#. Such a case skips the check for lost
    // private state, because its only private state is the tag, which the union converter serializes.
    private static readonly object UnionCaseState = new();

    public override object? VisitObject<T>(IObjectTypeShape<T> objectShape, object? state = null)
    {
        if (IsOptional(typeof(T)))
            return objectShape.Properties.Single(p => p.Name == nameof(Optional<int>.Value)).Accept(this, OptionalValueState);
        if (HasNoEncoding(typeof(T)))
            throw CreateUnsupportedError<T>("the postcard format has no representation for this type");
        if (objectShape.Constructor is not { } constructor)
            throw CreateUnsupportedError<T>("it has no public constructor, no constructor with [ConstructorShape], and no declared "
                + "derived types");

        var parameters = constructor.Parameters;
        foreach (var parameter in parameters.Where(static p => p.Kind == ParameterKind.MethodParameter))
        {
            if (WireMember.FindProperty(objectShape, parameter) is null)
            {
                throw CreateUnsupportedError<T>("no readable property or field has both the name and the type of the constructor parameter "
                    + $"'{parameter.Name}', {parameter.ParameterType.Type.GetDisplayName()}");
            }
        }

        var members = WireMember.GetMembers(objectShape);
        foreach (var property in objectShape.Properties)
        {
            var member = members.Find(m => m.Property == property);
            if (member is null && HiddenState.StoresValue(property))
                throw CreateUnsettableMemberError<T>(property.Name);
            if (member is not null && !property.HasGetter)
                throw CreateUnsupportedError<T>($"the member '{property.Name}' has a setter but no getter");

            // With a parameterized constructor, accessible setters are used only if PolyType lists them as parameters too.
            if (member is { Parameter: null, NeedsLateSetter: false } && parameters.Count > 0)
                throw CreateUnsupportedError<T>($"the member '{property.Name}' cannot be set while the object is constructed");
        }

        if (members.Count == 0 && !ReferenceEquals(state, UnionCaseState) && HiddenState.HasInstanceState(typeof(T)))
            throw CreateUnsupportedError<T>("none of its state is publicly readable and settable, so it would be deserialized empty");
        var converter = (PostcardConverter<T>)constructor.Accept(this, members)!; // VisitConstructor returns a converter
        var probes = CreateProbes(objectShape, members);
        return probes.Length == 0 ? converter : new ProbingConverter<T>(converter, probes);
    }

    // A probe detects data loss during serialization, by comparing a property with its value in a deserialized copy. Two kinds need one:
    // - A getter that is not serialized because it looks computed, but that may expose a private field.
    // - A member that the constructor may transform, because deserialization would transform it again. Any custom converter disables this check.
    private GetterProbe<T>[] CreateProbes<T>(IObjectTypeShape<T> objectShape, List<WireMember> members)
    {
        var unserializedGetters = objectShape.Properties.Where(p => p.HasGetter && !members.Exists(m => m.Property == p));
        var transformedMembers = members.Where(m => customConverters.Count == 0 && HiddenState.MayBeConvertedTwice(m));
        return // in these states, VisitProperty returns a probe
        [
            .. unserializedGetters.Where(HiddenState.MayExposePrivateField).Select(p => (GetterProbe<T>)p.Accept(this, GetterProbeState)!),
            .. transformedMembers.Select(m => (GetterProbe<T>)m.Property.Accept(this, SerializedMemberProbeState)!),
        ];
    }

    public override object? VisitConstructor<TDeclaringType, TArgumentState>(
        IConstructorShape<TDeclaringType, TArgumentState> constructorShape, object? state = null)
    {
        var members = (List<WireMember>)state!; // passed by VisitObject
        var writers = new MemberWriter<TDeclaringType>[members.Count];
        var readers = new object[members.Count]; // each is a LateMember, or a MemberReader that fills the object or its constructor arguments
        for (var i = 0; i < members.Count; i++)
        {
            var property = members[i].Property;
            _path.Push($"{typeof(TDeclaringType).Name}.{property.Name}"); // for error messages
            var writerAndReader = property.Accept(this, members[i])!; // calls VisitProperty
            (writers[i], readers[i]) = ((MemberWriter<TDeclaringType>, object))writerAndReader;
            writers[i].Name = property.Name;
            _path.Pop();
        }

        if (constructorShape.Parameters.Count == 0)
        {
            return new MutableObjectConverter<TDeclaringType>(
                constructorShape.GetDefaultConstructor(), writers,
                Array.ConvertAll(readers, static r =>
                    r is LateMember<TDeclaringType> lateMember ? lateMember.CreateReader() : (MemberReader<TDeclaringType>)r));
        }

        var createArguments = constructorShape.GetArgumentStateConstructor();
        var create = constructorShape.GetParameterizedConstructor();
        if (!members.Exists(static m => m.NeedsLateSetter))
        {
            return new ConstructedObjectConverter<TDeclaringType, TArgumentState>(
                createArguments, create, writers, Array.ConvertAll(readers, static r => (MemberReader<TArgumentState>)r));
        }

        // LateArguments holds the values of the late members, next to the constructor arguments, until the object exists.
        return new ConstructedObjectConverter<TDeclaringType, LateArguments<TDeclaringType, TArgumentState>>(
            () => new() { Arguments = createArguments() },
            (ref state) => state.Construct(create),
            writers,
            Array.ConvertAll(readers, static r => r is LateMember<TDeclaringType> lateMember
                ? lateMember.CreateReader<TArgumentState>()
                : new ConstructorArgumentReader<TDeclaringType, TArgumentState>((MemberReader<TArgumentState>)r)));
    }

    public override object? VisitProperty<TDeclaringType, TPropertyType>(
        IPropertyShape<TDeclaringType, TPropertyType> propertyShape, object? state = null)
    {
        var isSerializedProbe = ReferenceEquals(state, SerializedMemberProbeState);
        if (isSerializedProbe || ReferenceEquals(state, GetterProbeState))
            return new GetterProbe<TDeclaringType, TPropertyType>(propertyShape.Name, propertyShape.GetGetter(), isSerialized: isSerializedProbe);
        var annotations = ElementAnnotations.Read(propertyShape);
        var converter = annotations.HasNoNulls ? GetNonNullElementsConverter(propertyShape.PropertyType) : GetConverter(propertyShape.PropertyType);
        if (ReferenceEquals(state, OptionalValueState))
            return new OptionalConverter<TPropertyType>(converter);

        var isBuiltInConverter = converter.GetType().Assembly == typeof(PostcardConverter).Assembly; // a custom converter handles null itself
        if (isBuiltInConverter && annotations.UnsupportedType is { } nullableType)
            throw CreateUnsupportedError<TDeclaringType>($"elements of '{propertyShape.Name}' may be null, which postcard supports only for strings and "
                + $"Optional<{nullableType.Name}>");
        var member = (WireMember)state!; // passed by VisitConstructor
        var isOption = IsNullableReference(propertyShape);
        var getter = propertyShape.GetGetter();
        var writer = isOption
            ? new NullableMemberWriter<TDeclaringType, TPropertyType>(getter, converter)
            : converter.CreateMemberWriter(getter);
        var reader = member switch
        {
            { Parameter: { } parameter } => parameter.Accept(this, (converter, isOption))!, // VisitParameter returns a reader
            { NeedsLateSetter: true } => new LateMember<TDeclaringType, TPropertyType>(LateSetters.Create(propertyShape), converter, isOption),
            _ => CreateReader(propertyShape.GetSetter(), converter, isOption),
        };
        writer.Converter = converter;
        writer.IsOption = isOption;
        writer.FormerName = member.FormerName;
        writer.DefaultWriter = CreateDefaultWriter(propertyShape, member.Parameter, writer, converter, isOption);
        return (writer, reader);
    }

    public override object? VisitParameter<TArgumentState, TParameterType>(
        IParameterShape<TArgumentState, TParameterType> parameterShape, object? state = null)
    {
        var (converter, isOption) = ((PostcardConverter<TParameterType>, bool))state!; // passed by VisitProperty, for the same type
        return CreateReader(parameterShape.GetSetter(), converter, isOption);
    }

    private static object CreateReader<TOwner, T>(Setter<TOwner, T> setter, PostcardConverter<T> converter, bool isOption) =>
        isOption ? new NullableMemberReader<TOwner, T>(setter, converter) : converter.CreateMemberReader(setter);

    // Data from an older version of a type may lack a member. The returned delegate encodes the member's default value, which is then
    // decoded in place of the missing bytes. Returns null if the member is required.
    private static DefaultValueWriter<TOwner>? CreateDefaultWriter<TOwner, T>(
        IPropertyShape<TOwner, T> property, IParameterShape? parameter, MemberWriter<TOwner> member, PostcardConverter<T> converter,
        bool isOption)
    {
        if (property.DeclaringType.IsTupleType)
            return null;
        if (parameter is { Kind: ParameterKind.MethodParameter, HasDefaultValue: true })
        {
            var value = parameter.DefaultValue is T defaultValue ? defaultValue : default;
            return (ref writer, _) =>
            {
                if (isOption)
                    writer.WriteOption(value is not null);
                if (!isOption || value is not null)
                    converter.Write(ref writer, in value!); // the converter rejects an unsupported null
            };
        }

        // A missing nullable member is read as null even if it has an initializer. This avoids running the constructor to find the default.
        if (isOption)
            return static (ref writer, _) => writer.WriteOption(false);
        if (property.PropertyType is IOptionalTypeShape || IsOptional(typeof(T)))
            return (ref writer, _) => converter.Write(ref writer, default!); // the default of an option type is "none"
        if (parameter is { Kind: ParameterKind.MethodParameter } or { IsRequired: true })
            return null;
        return (ref writer, createDefault) =>
        {
            var defaultInstance = createDefault();
            member.Write(ref writer, ref defaultInstance);
        };
    }

    private static bool IsOptional(Type type) => type.IsGenericType && type.GetGenericTypeDefinition() == typeof(Optional<>);

    // Whether a member is a nullable reference, which is encoded as a postcard option. Tuple elements and members declared as a type
    // parameter (T or T?) never qualify, because their nullability is not reliably known: run-time types do not record the annotations of
    // type arguments, and PolyType's shape providers report type parameters inconsistently.
    private static bool IsNullableReference(IPropertyShape property) =>
        !property.PropertyType.Type.IsValueType
        && !property.IsGetterNonNullable
        && !property.DeclaringType.IsTupleType
        && !IsOfTypeParameter(property);

    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification =
        "The shape refers to the member, so the trimmer keeps it in the definition as well.")]
    private static bool IsOfTypeParameter(IPropertyShape property)
    {
        if (property.MemberInfo is not { DeclaringType: { IsGenericType: true } closedType } member)
            return false;
        var definition = closedType.GetGenericTypeDefinition().GetMemberWithSameMetadataDefinitionAs(member);
        return (definition is PropertyInfo p ? p.PropertyType : ((FieldInfo)definition).FieldType).IsGenericParameter;
    }

    // Whether postcard has no encoding for the type. These types need an explicit check, because PolyType describes them as empty objects.
    private static bool HasNoEncoding(Type type) =>
        type == typeof(object) || type == typeof(Half) || type == typeof(StringBuilder)
        || type.IsPointer || type.IsAssignableTo(typeof(Delegate)) || type.IsAssignableTo(typeof(Exception))
        || type.IsAssignableTo(typeof(System.Reflection.MemberInfo));
}
