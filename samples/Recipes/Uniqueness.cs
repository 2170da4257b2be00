using Mosaik.Collections;
using Mosaik.Testing;

namespace Recipes;

internal sealed record Member(string Email);

/// <summary>Members whose e-mail addresses are unique. The cluster enforces the index against every writer, including an older release.</summary>
internal sealed class Club : Database
{
    public Club(DatabaseSchema schema) : base(schema)
    {
        Members = schema.Table<Guid, Member>("members");
        MemberByEmail = schema.UniqueIndex(Members, member => member.Email, ignoreAsciiCase: true);
    }

    public Table<Guid, Member> Members { get; }

    public UniqueIndex<string, Guid, Member> MemberByEmail { get; }

    /// <summary>Signs a member up or changes the member's address. Returns false if another member has the address.</summary>
    public async Task<bool> TrySetEmailAsync(Guid id, string email)
    {
        try
        {
            await Members.SetAsync(id, new Member(email));
            return true;
        }
        catch (DuplicateKeyException)
        {
            return false;
        }
    }
}

internal static class UniquenessDemo
{
    public static async Task RunAsync(SimulatedWorld world)
    {
        var cluster = await new Cluster<Club>(world, node => node.Collections.Database("club", schema => new Club(schema))).StartAsync();
        foreach (var name in new[] { "ann", "bob", "cy" })
        {
            var race = Task.WhenAll(
                cluster[1].TrySetEmailAsync(Guid.NewGuid(), $"{name}@example.com"), cluster[2].TrySetEmailAsync(Guid.NewGuid(), $"{name}@EXAMPLE.com"));
            await cluster.CrashOldestAsync();
            Check.That(await race is [true, false] or [false, true], $"Two replicas signed {name} up during a crash, and one succeeded.");
        }

        var ann = await cluster[2].MemberByEmail.GetAsync("Ann@Example.com") ?? throw new InvalidOperationException("The member is missing.");
        Check.That(!await cluster[0].TrySetEmailAsync(ann.Key, "bob@example.com"), "A member cannot change to a taken address.");
        Check.That(
            await cluster[0].TrySetEmailAsync(ann.Key, "anna@example.com") && await cluster[1].TrySetEmailAsync(Guid.NewGuid(), "ann@example.com"),
            "A change frees the previous address.");
    }
}
