using System.Linq.Expressions;
using System.Reflection;
using System.Text;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Collections;
using Mosaik.Networking;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Resolves a lambda such as <c>o => o.Address.City</c> to a JSON path, and refuses members whose JSON would not match their C# value. The
/// lambda is never compiled, so Native AOT is supported.
/// </summary>
internal sealed class IndexMemberResolver(JsonTypeInfo root, LambdaExpression lambda)
{
    private const string UseStoredProperty = "Store the value in a property with a setter or a constructor parameter, and index that property";

    private readonly List<JsonPropertyInfo> _path = [];
    private readonly List<(JsonTypeInfo Owner, JsonPropertyInfo Property)[]> _cases = []; // each property of the path, in each concrete class
    private JsonTypeInfo? _contract; // the contract at the end of the path; null if that property has its own converter

    public static MosaikConfigurationException Refuse(LambdaExpression member, string reason, string fix) =>
        new("DatabaseSchema", $"cannot index the member {member} of {member.Parameters[^1].Type.GetDisplayName()}, because {reason}. {fix}");

    /// <exception cref="MosaikConfigurationException">The member cannot be indexed.</exception>
    public IndexMemberBinding Resolve<TMember>()
    {
        _contract = root;
        var names = GetNames(lambda);
        foreach (var name in names)
            Descend(name);
        while (_contract is { PolymorphismOptions: null } wrapper && wrapper.HasProperties()
            && wrapper.Properties.Where(wrapper.IsDeserialized).ToArray() is [{ AttributeProvider: MemberInfo only }])
            Descend(only.Name); // a strongly typed id without a converter
        if (_path.Count > 1 && root.Options.ReferenceHandler is { } handler && handler != ReferenceHandler.IgnoreCycles)
            throw Refuse("ReferenceHandler.Preserve can replace the nested object with a reference", "Index a property of the row's own type");

        var leaf = _contract ?? CreateConverterContract<TMember>(_cases[^1][0].Property);
        var member = IndexTypes.Describe(leaf, hasConverter: _contract?.HasCustomConverter() ?? true, Refuse);
        var binding = new IndexMemberBinding(member, string.Join('.', names.Prepend(root.Type.GetDisplayName())), [.. _path], names.Length, leaf);
        var compare = IndexTypes.FindOwnOrder<TMember>();
        return binding with
        {
            Compare = compare,
            HasOwnEquality = compare is not null || IndexTypes.FindBuiltInType(leaf.Type) is null
                || !_path.Skip(names.Length).All(static wrapped => IndexTypes.HasGeneratedEquality(wrapped.DeclaringType)),
            ComparesWallClock = IndexTypes.ComparesWallClock(typeof(TMember)),
            IsVerbatim = VerbatimMembers.IsVerbatim(leaf) && _cases.SelectMany(static cases => cases).All(static step => VerbatimMembers.IsVerbatim(step.Owner, step.Property)),
            Member = member with
            {
                Path = [.. _cases.Select((cases, depth) => new IndexStep(Encoding.UTF8.GetBytes(cases[0].Property.Name), IndexDefaults.Find(binding, depth, cases)))],
                IgnoresNameCase = root.Options.PropertyNameCaseInsensitive,
            },
        };
    }

    /// <summary>Returns the C# names on a lambda's path.</summary>
    public static string[] GetNames(LambdaExpression lambda) => GetNames(lambda, lambda.Body);

    private static string[] GetNames(LambdaExpression lambda, Expression? expression) => expression switch
    {
        ParameterExpression => [],
        MemberExpression { Member.Name: "Value", Expression: { } owner } when Nullable.GetUnderlyingType(owner.Type) is not null => GetNames(lambda, owner),
        MemberExpression access => [.. GetNames(lambda, access.Expression), access.Member.Name],
        UnaryExpression { NodeType: ExpressionType.Convert } cast when Nullable.GetUnderlyingType(cast.Type) == cast.Operand.Type => GetNames(lambda, cast.Operand),
        UnaryExpression { NodeType: ExpressionType.Convert or ExpressionType.TypeAs } =>
            throw Refuse(lambda, "the lambda contains a cast", "Use the member's own type, and declare a member of a subclass in the base class"),
        MethodCallExpression { Method.Name: "ToLower" or "ToUpper" or "ToLowerInvariant" or "ToUpperInvariant" } =>
            throw Refuse(lambda, "the replicas cannot call methods", "Remove the call, and pass ignoreAsciiCase: true"),
        NewExpression => throw Refuse(lambda, "the lambda creates an object", "Pass one lambda for each member"),
        _ => throw Refuse(lambda, "the lambda is not a path of members, such as o => o.Address.City", UseStoredProperty),
    };

    private void Descend(string name)
    {
        if (_contract is not { } owner || !owner.HasProperties())
            throw Refuse($"{name} belongs to a value that is not serialized property by property", "Index that whole value, or store the member in its own property");
        if (_path.Count == IndexMember.MaxDepth)
            throw Refuse("its path has more than 8 properties", "Index a property of the row's own type");
        var subclasses = owner.PolymorphismOptions?.DerivedTypes.Select(derived => owner.Options.GetTypeInfo(derived.DerivedType)) ?? [];
        var cases = subclasses.Prepend(owner).Where(static type => !type.Type.IsAbstract).Select(type => (type, Property: GetStoredProperty(type, name))).ToArray();
        if (cases is [])
            throw Refuse($"{owner.Type.GetDisplayName()} is abstract", "Declare its subclasses with [JsonDerivedType]");
        var first = cases[0].Property;
        if (Array.Exists(cases, other => other.Property.Name != first.Name || other.Property.PropertyType != first.PropertyType))
            throw Refuse($"the subclasses of {owner.Type.GetDisplayName()} store {name} differently", "Give the member the same type and [JsonPropertyName] in all of them");
        if (owner.Options.PropertyNameCaseInsensitive && first.Name.Any(static letter => !char.IsAscii(letter) && (char.IsUpper(letter) || char.IsLower(letter))))
            throw Refuse("an index ignores only the case of ASCII letters in property names", "Turn off PropertyNameCaseInsensitive, or index a property with an ASCII name");
        _path.Add(GetProperty(owner, name));
        _cases.Add(cases);
        _contract = first.GetValueContract();
    }

    private JsonPropertyInfo GetProperty(JsonTypeInfo owner, string name) =>
        owner.Properties.FirstOrDefault(property => (property.AttributeProvider as MemberInfo)?.Name == name && !owner.IsIgnored(property))
        ?? throw Refuse($"{owner.Type.GetDisplayName()}.{name} is not serialized", "Make it a public property without [JsonIgnore]");

    private JsonPropertyInfo GetStoredProperty(JsonTypeInfo owner, string name)
    {
        var property = GetProperty(owner, name);
        var readsOtherMember = property.AttributeProvider is PropertyInfo accessor && !MemberStorage.IsAutoProperty(accessor) && owner.Properties.Any(other =>
            other != property && !owner.IsIgnored(other) && other.AttributeProvider is MemberInfo member && MemberStorage.ReferencesMember(accessor.GetMethod, member));
        return owner.IsDeserialized(property) && !readsOtherMember
            ? property
            : throw Refuse($"{owner.Type.GetDisplayName()}.{name} is computed, so another release or the CLI could store an outdated value", UseStoredProperty);
    }

    private JsonTypeInfo<TMember> CreateConverterContract<TMember>(JsonPropertyInfo property) =>
        (property.CustomConverter is JsonConverterFactory factory ? factory.CreateConverter(property.PropertyType, root.Options) : property.CustomConverter)
        is JsonConverter<TMember> converter
            ? JsonMetadataServices.CreateValueInfo<TMember>(root.Options, converter)
            : throw Refuse($"the JSON converter of {property.Name} has another type than the lambda", "Let the lambda return exactly that property");

    private MosaikConfigurationException Refuse(string reason, string fix) => Refuse(lambda, reason, fix);
}
