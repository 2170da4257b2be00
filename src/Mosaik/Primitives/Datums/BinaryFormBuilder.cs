using System.Diagnostics.CodeAnalysis;
using System.Linq.Expressions;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Postcard;

namespace Mosaik.Primitives;

/// <summary>
/// Derives a type's binary form from its JSON contract, so that both have the same members, constructor and setters. Like the
/// <see cref="RoundTripProof"/>, it accepts only objects whose JSON loses nothing, because the binary form skips the verification.
/// </summary>
[RequiresDynamicCode("It compiles the code for each type.")]
[RequiresUnreferencedCode("It instantiates generic methods by reflection.")]
internal sealed class BinaryFormBuilder(JsonSerializerOptions options)
{
    private const int MaxDepth = 48;

    private static readonly Type[] Dictionaries = [typeof(Dictionary<,>), typeof(IDictionary<,>), typeof(IReadOnlyDictionary<,>)];
    private static readonly Type[] Keys = [typeof(string), typeof(Guid), typeof(int), typeof(uint), typeof(long), typeof(ulong)];

    private readonly Dictionary<Type, BinaryForm?> _forms = [];

    /// <summary>Returns null if the type has no binary form.</summary>
    public BinaryForm? Find(Type type)
    {
        if (!_forms.TryAdd(type, null)) // a recursive type finds this null
            return _forms[type];
        var underlying = Nullable.GetUnderlyingType(type);
        var form = underlying is null ? Build(options.FindContract(type)) : Find(underlying);
        return _forms[type] = form is not { Depth: < MaxDepth } ? null
            : underlying is not null ? Call(BinaryContainers.CreateNullable<int>, [underlying], form)
            : type.IsValueType ? form
            : Call(BinaryContainers.CreateReference<string>, [type], form);
    }

    /// <summary>Calls a generic factory with other type arguments.</summary>
    private static BinaryForm? Call(Delegate factory, Type[] types, params object[] arguments) =>
        (BinaryForm?)factory.Method.GetGenericMethodDefinition().MakeGenericMethod(types).Invoke(obj: null, arguments);

    private static BinaryForm CreateObject<T>(JsonTypeInfo contract, (JsonPropertyInfo Property, BinaryForm Form)[] members)
    {
        var (writer, room, value) = (Reference<PostcardWriter>(), Expression.Parameter(typeof(long).MakeByRefType()), Expression.Parameter(typeof(T)));
        var jsonBytes = members.Sum(static member => (member.Property.Name.Length * BinaryForm.CharacterBytes) + BinaryForm.ValueBytes);
        var write = members
            .Select(member => Expression.Invoke(Expression.Constant(member.Form.Write), writer, room, Expression.MakeMemberAccess(value, GetMember(member.Property))))
            .Aggregate(
                Expression.AndAlso(Expression.TypeEqual(value, typeof(T)), Expression.GreaterThanOrEqual(Expression.SubtractAssign(room, Expression.Constant(jsonBytes)), Expression.Constant(0L))),
                Expression.AndAlso);

        // A computed member is read and dropped, as in JSON.
        var reader = Reference<PostcardReader>();
        var values = members.ToDictionary(static member => member.Property, static member => Expression.Variable(member.Property.PropertyType));
        var arguments = values.Where(static pair => pair.Key.AssociatedParameter is not null).OrderBy(static pair => pair.Key.AssociatedParameter?.Position);
        var create = Expression.MemberInit(
            contract.ConstructorAttributeProvider is ConstructorInfo constructor ? Expression.New(constructor, arguments.Select(static pair => pair.Value)) : Expression.New(typeof(T)),
            values.Where(static pair => pair.Key is { AssociatedParameter: null, Set: not null }).Select(static pair => Expression.Bind(GetMember(pair.Key), pair.Value)));
        var read = Expression.Block(
            values.Values, [.. members.Select(member => Expression.Assign(values[member.Property], Expression.Invoke(Expression.Constant(member.Form.Read), reader))), create]);

        return BinaryForm.Create(
            $"object {string.Concat(members.Select(static member => $"{member.Property.Name.Length}:{member.Property.Name}"))}", [.. members.Select(static member => member.Form)],
            Expression.Lambda<BinaryWrite<T>>(write, writer, room, value).Compile(), Expression.Lambda<BinaryRead<T>>(read, reader).Compile(), (ref input, json) =>
            {
                json.WriteStartObject();
                foreach (var (property, form) in members)
                {
                    json.WritePropertyName(property.Name);
                    form.Convert(ref input, json);
                }

                json.WriteEndObject();
            });
    }

    private static ParameterExpression Reference<T>()
        where T : allows ref struct => Expression.Parameter(typeof(T).MakeByRefType());

    private static MemberInfo GetMember(JsonPropertyInfo property) => (MemberInfo)property.AttributeProvider!; // a standard contract has it

    private BinaryForm? Build(JsonTypeInfo? contract)
    {
        if (!RoundTripProof.IsPlain(contract))
            return null;
        var type = contract.Type;
        if (contract.Converter.GetType().DeclaringType == typeof(LenientEnumConverterFactory))
            return Call(BinaryScalars.CreateEnum<int, int>, [type, Enum.GetUnderlyingType(type)]);
        if (contract.HasCustomConverter())
            return null;
        if (contract.HasProperties())
            return RoundTripProof.HasOnlyVerbatimData(contract) ? BuildObject(contract) : null;
        if (contract.ElementType is not { } elementType)
            return BinaryScalars.Find(type);
        if (Find(elementType) is not { } element)
            return null;
        if (RoundTripProof.IsList(type))
            return Call(BinaryContainers.CreateList<int[], int>, [type, elementType], element);
        return type.IsGenericType && Dictionaries.Contains(type.GetGenericTypeDefinition()) && contract.KeyType is { } keyType && Keys.Contains(keyType)
            ? Call(BinaryContainers.CreateDictionary<string, int, int>, [type, keyType, elementType], BinaryScalars.Find(keyType)!, element) // each key is a scalar
            : null;
    }

    private BinaryForm? BuildObject(JsonTypeInfo contract)
    {
        List<(JsonPropertyInfo, BinaryForm)> members = [];
        foreach (var property in RoundTripProof.GetProperties(contract))
        {
            if (Find(property.PropertyType) is not { } form)
                return null;
            members.Add((property, form));
        }

        // An empty struct would have no bytes, so the length of a message would not bound the length of a list.
        return members.Count == 0 && contract.Type.IsValueType ? null : Call(CreateObject<int>, [contract.Type], contract, members.ToArray());
    }
}
