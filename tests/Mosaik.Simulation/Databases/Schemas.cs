using System.Linq.Expressions;
using Mosaik.Codecs.Protocol;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Simulation.Databases;

internal enum Tier { Trial, Free, Pro }

/// <summary>A writer of the database. The value is also the id of the writer's session.</summary>
internal enum Writer { None, OldRelease, NewRelease, Cli }

[WireName("User")]
internal sealed record OldUser(string? Email, int Team, int Stamp);

internal sealed record User(string? Email, int Team, int Stamp, Tier Tier = Tier.Free, decimal Credit = 1);

/// <summary>An index as the library and the model see it.</summary>
/// <param name="Table">The position of its table.</param>
/// <param name="Binding">The library's definition.</param>
/// <param name="GetQueryKey">Returns the key with which an application finds a user.</param>
/// <param name="GetModelKey">Returns a text that sorts like the key.</param>
internal sealed record IndexSpec(int Table, IndexBinding Binding, Func<User, object?> GetQueryKey, Func<ModelValue, string> GetModelKey)
{
    public ulong Id => Binding.Definition.Id;

    public bool IsUnique => Binding.Definition.IsUnique;

    public byte[] Encode(User user) => Binding.EncodeKey(GetQueryKey(user), Binding.Definition.Members.Length, isBound: false, out _);

    // Every unique index includes the address.
    public bool HasDuplicates(IEnumerable<ModelValue> values) =>
        IsUnique && values.Where(static value => value.HasAddress).CountBy(GetModelKey, StringComparer.Ordinal).Any(static key => key.Value > 1);
}

/// <summary>The schemas of two releases. The new release adds two members, four indexes, and a table that a migration fills.</summary>
internal sealed class Schemas
{
    public const int Users = 0, Guests = 1, Archive = 2, TableCount = 3;

    private readonly CatalogTable[] _oldTables, _newTables;

    public Schemas()
    {
        _oldTables = [Declare("users", OldCodec.ValueCodec), Declare("guests", OldCodec.ValueCodec)];
        _newTables = [Declare("users", Codec.ValueCodec), Declare("guests", Codec.ValueCodec), Declare("archive", Codec.ValueCodec) with { Access = TableAccess.Filling }];
        var (email, team) = (Resolve(user => user.Email), Resolve(user => user.Team));
        Indexes =
        [
            new(Users, Bind(Users, false, team), static user => user.Team, static value => value.TeamKey),
            new(Users, Bind(Users, true, email.IgnoringCase()), static user => user.Email, static value => value.FoldedAddressKey),
            new(Users, Bind(Users, false, Resolve(user => user.Tier), Resolve(user => user.Credit)), static user => (user.Tier, user.Credit), static value => value.PlanKey),
            new(Guests, Bind(Guests, true, team, email), static user => (user.Team, user.Email), static value => value.TeamKey + value.AddressKey),
            new(Archive, Bind(Archive, true, email), static user => user.Email, static value => value.AddressKey),
        ];
    }

    public static StoreId Store { get; } = "main";

    public static RowCodec<int, OldUser> OldCodec { get; } = new(Store, ValueCodec.Create<OldUser>(DatumFormat.Json(), Store));

    public static RowCodec<int, User> Codec { get; } = new(Store, ValueCodec.Create<User>(DatumFormat.Json(), Store));

    public IndexSpec[] Indexes { get; }

    public ulong GetId(int table) => _newTables[table].Id;

    public CatalogTable[] GetTables(Writer writer) => writer == Writer.OldRelease ? _oldTables : _newTables;

    public IndexSpec[] GetIndexes(Writer writer) => writer == Writer.OldRelease ? Indexes[..1] : Indexes;

    public SchemaReconciler CreateReconciler(Writer release) =>
        new(GetTables(release), Array.ConvertAll(GetIndexes(release), static index => index.Binding.Definition));

    private static CatalogTable Declare(string name, ValueCodec codec) => new(name, "i32", codec.Format.Name, "User", codec.CreateLayout([])?.Encoded.ToArray() ?? []);

    private static IndexMemberBinding Resolve<T>(Expression<Func<User, T>> member) =>
        DatumFormat.Json().GetCodec<User>() is JsonDatumCodec<User> { UnderlyingReadContract: { } contract }
            ? new IndexMemberResolver(contract, member).Resolve<T>()
            : throw new InvalidOperationException("The JSON format has no contract.");

    private IndexBinding<User> Bind(int table, bool isUnique, params IndexMemberBinding[] members) => new(GetId(table), isUnique, members, Codec.ValueCodec);
}
