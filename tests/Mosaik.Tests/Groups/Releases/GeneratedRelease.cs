using System.Reflection;
using System.Reflection.Emit;
using System.Text.Json.Serialization;
using PolyType;

namespace Mosaik.Tests.Groups.Releases;

internal enum AdditionKind
{
    Subclass,
    EnumMember,

    /// <summary>A property of a command that changes what every release stores.</summary>
    Property,

    /// <summary>A property of a command that changes only a new property of the state.</summary>
    StoredProperty,
}

/// <summary>A feature that a release adds to its commands, and likewise to its queries, results and state.</summary>
/// <param name="Id">The tag of a subclass, the number of an enum member, or the suffix of a property's name. It starts at 1.</param>
/// <param name="Kind">What is added.</param>
/// <param name="Default">The default of a property.</param>
internal sealed record Addition(int Id, AdditionKind Kind, int Default)
{
    public string Name => $"Added{Id}";

    public bool IsProperty => Kind is AdditionKind.Property or AdditionKind.StoredProperty;

    public override string ToString() => $"{Kind} {Name}";
}

/// <summary>The types of one release of a state machine, which are emitted at run time.</summary>
internal sealed class GeneratedRelease
{
    private const TypeAttributes Sealed = TypeAttributes.Public | TypeAttributes.Sealed;

    private readonly ModuleBuilder _module = AssemblyBuilder.DefineDynamicAssembly(new("Release"), AssemblyBuilderAccess.Run).DefineDynamicModule("Release");
    private readonly Type _kind;

    public GeneratedRelease(Addition[] additions, bool usesEnumNames)
    {
        Additions = additions;
        var kind = _module.DefineEnum("Kind", TypeAttributes.Public, typeof(int));
        kind.DefineLiteral("Plain", 0);
        foreach (var member in additions.Where(static addition => addition.Kind == AdditionKind.EnumMember))
            kind.DefineLiteral(member.Name, member.Id);
        if (usesEnumNames)
            kind.SetCustomAttribute(new(typeof(JsonConverterAttribute).GetConstructor([typeof(Type)])!, [typeof(JsonStringEnumConverter)]));
        _kind = kind.CreateType();

        var properties = Array.FindAll(additions, static addition => addition.IsProperty);
        Command = DefineUnion("Command", properties);
        Query = DefineUnion("Query", properties);
        Result = DefineRecord("Result", typeof(object), [("Digest", typeof(string)), ("Kind", _kind)], properties);
        State = DefineRecord(
            "State", typeof(object), [("Hash", typeof(long)), ("Kind", _kind), ("Last", DefineUnion("Item", []))],
            Array.FindAll(additions, static addition => addition.Kind == AdditionKind.StoredProperty));
    }

    public Addition[] Additions { get; }

    public Type Command { get; }

    public Type Query { get; }

    public Type Result { get; }

    public Type State { get; }

    public static object? Get(object owner, string name) => owner.GetType().GetField(name)?.GetValue(owner);

    public static void Set(object owner, string name, object? value) => owner.GetType().GetField(name)!.SetValue(owner, value);

    /// <summary>Creates a record with the given first arguments, whose added properties have their defaults.</summary>
    public static object Create(Type record, params object?[] arguments) =>
        Activator.CreateInstance(record, [.. arguments, .. record.GetConstructors()[0].GetParameters().Skip(arguments.Length).Select(static added => added.DefaultValue)])!;

    public object ToKind(int number) => Enum.ToObject(_kind, number);

    /// <summary>Creates a value of the union "Command", "Query" or "Item" that uses at most one addition.</summary>
    public object CreateValue(string union, int amount, Addition? used)
    {
        var type = _module.GetType(used is { Kind: AdditionKind.Subclass } ? union + used.Name : $"{union}Plain")!;
        var value = Create(type, amount, ToKind(used is { Kind: AdditionKind.EnumMember } ? used.Id : 0));
        if (used is { IsProperty: true })
            Set(value, used.Name, used.Default == 0 ? 1 : 0);
        return value;
    }

    /// <summary>Returns the addition of this release that a value uses, or null.</summary>
    public Addition? FindUsed(object value) => Array.Find(Additions, addition => addition.Kind switch
    {
        AdditionKind.Subclass => value.GetType().Name.EndsWith(addition.Name, StringComparison.Ordinal),
        AdditionKind.EnumMember => Equals(Get(value, "Kind"), ToKind(addition.Id)),
        _ => Get(value, addition.Name) is int number && number != addition.Default,
    });

    private Type DefineUnion(string name, Addition[] properties)
    {
        (string Name, int Tag)[] cases =
            [($"{name}Plain", 0), .. Additions.Where(static addition => addition.Kind == AdditionKind.Subclass).Select(addition => (name + addition.Name, addition.Id))];
        var builder = _module.DefineType(name, TypeAttributes.Public | TypeAttributes.Abstract);
        builder.DefineDefaultConstructor(MethodAttributes.Family);
        foreach (var (subclass, tag) in cases)
        {
            // The encoded form of [DerivedTypeShape(typeof(subclass), Tag = tag)], which can name a type that does not exist yet.
            builder.SetCustomAttribute(
                typeof(DerivedTypeShapeAttribute).GetConstructor([typeof(Type)])!,
                [1, 0, (byte)subclass.Length, .. subclass.Select(static letter => (byte)letter), 1, 0, 0x54, 0x08, 3, .. "Tag"u8, (byte)tag, 0, 0, 0]);
        }

        var union = builder.CreateType();
        foreach (var (subclass, tag) in cases)
            DefineRecord(subclass, union, [("Amount", typeof(int)), ("Kind", _kind)], tag == 0 ? properties : []);
        return union;
    }

    private Type DefineRecord(string name, Type baseType, (string Name, Type Type)[] required, Addition[] properties)
    {
        (string Name, Type Type)[] members = [.. required, .. properties.Select(static property => (property.Name, typeof(int)))];
        var builder = _module.DefineType(name, Sealed, baseType);
        var constructor = builder.DefineConstructor(MethodAttributes.Public, CallingConventions.Standard, Array.ConvertAll(members, static member => member.Type));
        var code = constructor.GetILGenerator();
        code.Emit(OpCodes.Ldarg_0);
        code.Emit(OpCodes.Call, baseType.GetConstructor(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic, [])!);
        foreach (var (i, member) in members.Index())
        {
            var parameter = constructor.DefineParameter(i + 1, i < required.Length ? ParameterAttributes.None : ParameterAttributes.Optional, member.Name);
            if (i >= required.Length)
                parameter.SetConstant(properties[i - required.Length].Default);
            code.Emit(OpCodes.Ldarg_0);
            code.Emit(OpCodes.Ldarg_S, (byte)(i + 1));
            code.Emit(OpCodes.Stfld, builder.DefineField(member.Name, member.Type, FieldAttributes.Public));
        }

        code.Emit(OpCodes.Ret);
        return builder.CreateType();
    }
}
