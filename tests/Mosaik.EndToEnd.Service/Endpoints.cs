using System.Collections.Concurrent;
using Medallion.Threading;
using Microsoft.AspNetCore.DataProtection;
using Mosaik.Collections;
using Mosaik.DistributedLock;
using Mosaik.Groups;
using LedgerGroup = Mosaik.Groups.Group<int, Mosaik.Groups.Unit, string>;

namespace Mosaik.EndToEnd.Service;

/// <summary>The requests of the tests. All are POST, which an HTTP client never repeats by itself, and all answer with text.</summary>
internal static class Endpoints
{
    private static readonly TimeSpan LockTimeout = TimeSpan.FromSeconds(30);

    public static void MapData(this WebApplication app)
    {
        app.MapPost("/map/{number}", static async (int number, Map<int, string> items) => $"{await items.SetAsync(number, $"item {number}")}");
        app.MapPost("/map", static async (Map<int, string> items) =>
        {
            // A write makes this replica apply all earlier ones.
            await items.When.Reaches(await items.RemoveAsync(0)).WaitAsync();
            return string.Join(' ', items.Select(static item => item.Key));
        });
        app.MapPost("/ledger/{number}", static async (int number, LedgerGroup ledger) => $"{await ledger.ExecuteAsync(number)}");
        app.MapPost("/ledger", static async (LedgerGroup ledger) => (await ledger.QueryAsync(default, Consistency.Strong)).Result);
        app.MapPost("/voters", static (LedgerGroup ledger) => string.Join(' ', ledger.Voters.Select(static voter => voter.PeerId)));
        app.MapPost("/protect/{text}", static (string text, IDataProtectionProvider keys) => keys.CreateProtector("test").Protect(text));
        app.MapPost("/unprotect/{token}", static (string token, IDataProtectionProvider keys) => keys.CreateProtector("test").Unprotect(token));
    }

    public static void MapLocks(this WebApplication app)
    {
        ConcurrentDictionary<string, IDistributedSynchronizationHandle> held = new(StringComparer.Ordinal);
        app.MapPost("/lock", static async (IDistributedLockProvider locks) =>
        {
            await using var handle = (MosaikLockHandle)await locks.AcquireLockAsync("short", LockTimeout);
            return $"{handle.FencingToken}";
        });
        app.MapPost("/hold/{name}", async (string name, IDistributedLockProvider locks) => held.TryAdd(name, await locks.AcquireLockAsync(name, LockTimeout)));
        app.MapPost("/free/{name}", static async (string name, IDistributedLockProvider locks) =>
        {
            await using var handle = await locks.TryAcquireLockAsync(name);
            return handle is not null;
        });
        app.MapPost("/release/{name}", async (string name) =>
        {
            await using var handle = held[name];
            return handle.HandleLostToken.IsCancellationRequested ? "lost" : "kept";
        });
    }
}
