using System.Linq.Expressions;
using System.Text;
using Mosaik.Collections;
using Mosaik.Networking;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Tables.Protocol;

/// <summary>Resolves a lambda such as <c>(key, value) => key.Customer</c> to a <see cref="KeyFieldPath"/>, through the layout of the table's key.</summary>
internal sealed class KeyMemberResolver(Layout layout, LambdaExpression lambda)
{
    private readonly List<byte> _steps = [];

    /// <summary>Whether a lambda's path starts at the key.</summary>
    public static bool ReadsKey(LambdaExpression lambda)
    {
        var root = lambda.Body;
        while (((root as MemberExpression)?.Expression ?? (root as UnaryExpression)?.Operand) is { } owner)
            root = owner;
        return lambda.Parameters is [var key, _] && root == key;
    }

    /// <exception cref="MosaikConfigurationException">The member cannot be indexed.</exception>
    public IndexMemberBinding Resolve()
    {
        var type = Nullable.GetUnderlyingType(lambda.ReturnType) ?? lambda.ReturnType;
        var names = IndexMemberResolver.GetNames(lambda);
        var node = Enter(layout.Roles[0].Type);
        foreach (var name in names)
        {
            var position = node.Kind == NodeKind.Record ? Array.IndexOf([.. node.Members.Select(static member => member.Name)], name) : -1;
            if (position < 0)
                throw Refuse($"the key does not store {name} as a member of that name", "Index a stored member of the key, or repeat the member in the value");
            _steps.AddRange(node.Members.Take(position).SelectMany(member => Skip(member.Type)));
            node = Enter(node.Members[position].Type);
        }

        if (names.Length > IndexMember.MaxDepth)
            throw Refuse("its path has more than 8 properties", "Repeat the member in the value");
        if (Describe(node, type) is not var (indexType, lastStep) || indexType != IndexTypes.FindBuiltInType(type))
            throw Refuse($"{type.GetDisplayName()} is not stored as a string, integer, Boolean, enum, Guid, date, time or byte array", "Pass one lambda for each of its members, such as key.Id.Value");
        var definition = new IndexMember(indexType, [.. names.Select(static name => new IndexStep(Encoding.UTF8.GetBytes(name), []))])
        {
            KeySteps = [.. _steps, lastStep],
            EnumNames = [.. node.Members.Where(_ => node.IsEnum).Select(member =>
                (Encoding.UTF8.GetBytes(member.Name), lastStep == KeyFieldPath.SignedEnum ? (Int128)unchecked((long)member.Tag) : (Int128)member.Tag))],
        };
        return new(definition, definition.Name, Path: [], KeyDepth: 0, Leaf: null) { IsVerbatim = true };
    }

    // The key's type was validated when its table was declared, so every node has an order.
    private static (IndexType Type, byte Step)? Describe(LayoutNode node, Type? type) => (node.Kind, node.Name) switch
    {
        (NodeKind.Signed or NodeKind.Unsigned, _) or (NodeKind.Scalar, "byte" or "sbyte") => (IndexType.Integer, KeyFieldPath.Number),
        (NodeKind.Enum or NodeKind.Flags, _) => (IndexType.Enum, Type.GetTypeCode(type) == TypeCode.UInt64 ? KeyFieldPath.Number : KeyFieldPath.SignedEnum),
        (NodeKind.Sequence, _) or (NodeKind.Scalar, "id") => (IndexType.Bytes, KeyFieldPath.Bytes),
        (NodeKind.Scalar, "string" or "char") => (IndexType.String, KeyFieldPath.Bytes),
        (NodeKind.Scalar, nameof(Guid)) => (IndexType.Guid, KeyFieldPath.Bytes),
        (NodeKind.Scalar, "bool") => (IndexType.Boolean, KeyFieldPath.Number),
        (NodeKind.Scalar, "timestamp") => (IndexType.Timestamp, KeyFieldPath.Number),
        (NodeKind.Scalar, nameof(DateOnly)) => (IndexType.Timestamp, KeyFieldPath.DayNumber),
        (NodeKind.Scalar, nameof(TimeSpan) or nameof(TimeOnly)) => (IndexType.Duration, KeyFieldPath.Number),
        _ => null,
    };

    private LayoutNode Enter(int type)
    {
        if (layout.Nodes[type] is not { Kind: NodeKind.Option } option)
            return layout.Nodes[type];
        _steps.Add(KeyFieldPath.EnterOptional);
        return Enter(option.Members[0].Type);
    }

    private byte[] Skip(int type)
    {
        var node = layout.Nodes[type];
        if (node.Kind is not (NodeKind.Record or NodeKind.Option))
            return [Describe(node, type: null)?.Step == KeyFieldPath.Bytes ? KeyFieldPath.Bytes : KeyFieldPath.Number];
        byte[] inner = [.. node.Members.SelectMany(member => Skip(member.Type))];
        return node.Kind == NodeKind.Record ? inner
            : inner.Length <= byte.MaxValue - KeyFieldPath.SkipOptional ? [(byte)(KeyFieldPath.SkipOptional + inner.Length), .. inner]
            : throw Refuse("an earlier nullable member of the key has more than 250 members", "Repeat the member in the value");
    }

    private MosaikConfigurationException Refuse(string reason, string fix) => IndexMemberResolver.Refuse(lambda, reason, fix);
}
