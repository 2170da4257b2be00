using System.Collections.Frozen;
using Mosaik.Postcard.Converters;
using PolyType;
using PolyType.Abstractions;

namespace Mosaik.Postcard.Building;

/// <summary>
/// Builds the converters for a type and its members by visiting the type's shape (its PolyType metadata). Unsupported types are rejected at
/// this stage, before any value is written or read. The error message includes the path to the unsupported member.
/// </summary>
/// <remarks>
/// The builder uses the first available of: a converter registered with the serializer, a converter named by
/// <see cref="PostcardConverterAttribute"/>, a built-in converter, and a converter generated from the shape.
/// </remarks>
internal sealed partial class ConverterBuilder(
    PostcardSerializer serializer, FrozenDictionary<Type, PostcardConverter> customConverters, ITypeShapeFunc converterCache)
    : TypeShapeVisitor, ITypeShapeFunc
{
    private readonly Stack<string> _path = new();

    object? ITypeShapeFunc.Invoke<T>(ITypeShape<T> typeShape, object? state)
    {
        if (customConverters.TryGetValue(typeof(T), out var customConverter))
            return customConverter;
        if (typeShape.AttributeProvider.GetCustomAttribute<PostcardConverterAttribute>(inherit: false) is { } attribute)
        {
            return Activator.CreateInstance(attribute.ConverterType) as PostcardConverter<T>
                ?? throw CreateUnsupportedError<T>(
                    $"its converter {attribute.ConverterType} does not derive from PostcardConverter<{typeof(T).GetDisplayName()}>");
        }

        return BuiltInConverters.Find(typeof(T)) ?? typeShape.Accept(this);
    }

    public override object? VisitOptional<TOptional, TElement>(
        IOptionalTypeShape<TOptional, TElement> optionalShape, object? state = null) =>
        new OptionConverter<TOptional, TElement>(
            optionalShape.GetDeconstructor(),
            optionalShape.GetNoneConstructor(),
            optionalShape.GetSomeConstructor(),
            GetConverter(optionalShape.ElementType));

    public override object? VisitSurrogate<T, TSurrogate>(
        ISurrogateTypeShape<T, TSurrogate> surrogateShape, object? state = null) =>
        new SurrogateConverter<T, TSurrogate>(surrogateShape.Marshaler, GetConverter(surrogateShape.SurrogateType));

    public override object? VisitEnum<TEnum, TUnderlying>(
        IEnumTypeShape<TEnum, TUnderlying> enumShape, object? state = null) => new EnumConverter<TEnum>();

    public override object? VisitUnion<TUnion>(IUnionTypeShape<TUnion> unionShape, object? state = null)
    {
        var cases = new UnionCase<TUnion>[unionShape.UnionCases.Count];
        var tags = new HashSet<int>();
        foreach (var unionCase in unionShape.UnionCases)
        {
            if (unionCase.Tag is < 0 or > MaxUnionTag || !tags.Add(unionCase.Tag))
                throw CreateUnsupportedError<TUnion>(
                    $"the tag {unionCase.Tag} of {unionCase.Name} is a duplicate or is outside the range 0 to {MaxUnionTag}");
            cases[unionCase.Index] = (UnionCase<TUnion>)unionCase.Accept(this)!; // VisitUnionCase returns a case
        }

        return new UnionConverter<TUnion>(unionShape.GetGetUnionCaseIndex(), cases);
    }

    public override object? VisitUnionCase<TUnionCase, TUnion>(
        IUnionCaseShape<TUnionCase, TUnion> unionCaseShape, object? state = null)
    {
        if (typeof(TUnionCase) != typeof(TUnion) && typeof(TUnion).IsDefined(typeof(DeferredCasesAttribute), inherit: false))
            return new UnionCase<TUnionCase, TUnion>(unionCaseShape.Tag, unionCaseShape.Marshaler, () => serializer.GetConverter(unionCaseShape.UnionCaseType));

        // If the union's base type is also one of its cases, build an object converter directly. The cache would return the union
        // converter. UnionCaseState skips the check for unserialized private state, which here is only the union's tag.
        var converter = typeof(TUnionCase) == typeof(TUnion)
            ? (PostcardConverter<TUnionCase>)unionCaseShape.UnionCaseType.Accept(this, UnionCaseState)! // not null: every Visit method returns a converter
            : GetConverter(unionCaseShape.UnionCaseType);
        return new UnionCase<TUnionCase, TUnion>(unionCaseShape.Tag, unionCaseShape.Marshaler, () => converter);
    }

    public override object? VisitFunction<TFunction, TArgumentState, TResult>(
        IFunctionTypeShape<TFunction, TArgumentState, TResult> functionShape, object? state = null) =>
        throw CreateUnsupportedError<TFunction>("delegates are not supported");

    private const int MaxUnionTag = ushort.MaxValue;

    private bool HasPredefinedConverter(ITypeShape shape) =>
        customConverters.ContainsKey(shape.Type) || BuiltInConverters.Find(shape.Type) is not null
        || shape.AttributeProvider.GetCustomAttribute<PostcardConverterAttribute>(inherit: false) is not null;

    private PostcardConverter<T> GetConverter<T>(ITypeShape<T> shape) =>
        (PostcardConverter<T>)converterCache.Invoke(shape, this)!; // the converter for a shape of T is always a PostcardConverter<T>

    private NotSupportedException CreateUnsettableMemberError<T>(string member) => new(
        $"{typeof(T).GetDisplayName()} cannot be encoded as postcard{FormatPath()}: its member '{member}' has no public setter, so it would "
        + "be deserialized empty. Add a public 'set' or 'init' accessor or a constructor parameter of the same name and type, add "
        + "[PropertyShape] or [JsonInclude] to use a private setter, or exclude the member with [PropertyShape(Ignore = true)].");

    private string FormatPath() => _path.Count == 0 ? "" : $" (reached through {string.Join(" → ", _path.Reverse())})";

    private NotSupportedException CreateUnsupportedError<T>(string reason) => new(
        $"{typeof(T).GetDisplayName()} cannot be encoded as postcard{FormatPath()}: {reason}. Set Format to DatumFormat.Json(), register a "
        + "PostcardConverter for the type with the serializer, or use your own type with a PostcardConverterAttribute.");
}
