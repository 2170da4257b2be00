using Mosaik.Collections;
using Mosaik.Hosting;
using Mosaik.Primitives;

namespace Mosaik.EndToEnd.Service;

/// <summary>A map whose value type has two releases. The setting <c>AccountRelease</c> selects one; without it, there is no such map.</summary>
internal static class Accounts
{
    public static void AddAccounts(this MosaikBuilder mosaik, string? release)
    {
        if (release == "1")
            mosaik.AddMap<int, First>("accounts");
        else if (release == "2")
            mosaik.AddMap<int, Second>("accounts");
    }

    public static void MapAccounts(this WebApplication app, string? release)
    {
        if (release == "1")
            Map<First>(app, release, static key => new($"owner {key}", 0), static old => old with { Balance = old.Balance + 1 }, static now => $"{now.Balance}");
        else if (release == "2")
            Map<Second>(app, release, static key => new($"owner {key}", 0, $"{key}@shop"), static old => old with { Balance = old.Balance + 1 }, static now => $"{now.Balance} {now.Email}");
    }

    // Each account of a request is a write of its own.
    private static void Map<T>(WebApplication app, string release, Func<int, T> open, Func<T, T> credit, Func<T, string> show)
        where T : class
    {
        var accounts = app.Services.GetRequiredService<Map<int, T>>();
        app.MapPost("/open/{first}/{count}", async (int first, int count) =>
        {
            await Task.WhenAll(Enumerable.Range(first, count).Select(key => accounts.SetAsync(key, open(key)).AsTask()));
            return release;
        });
        app.MapPost("/credit/{first}/{count}", async (int first, int count) =>
        {
            // Null leaves a missing account missing. The released version allows it, but does not declare it.
            await Task.WhenAll(Enumerable.Range(first, count).Select(key => accounts.UpdateAsync(key, old => old is null ? null! : credit(old)).AsTask()));
            return release;
        });
        app.MapPost("/accounts", async () =>
        {
            // A write makes this replica apply all earlier ones.
            await accounts.RemoveAsync(-1);
            return string.Join('\n', accounts.OrderBy(static entry => entry.Key).Select(entry => $"{entry.Key} {show(entry.Value)}"));
        });
    }

    [WireName("mosaik_end_to_end::Account")]
    internal sealed record First(string Owner, int Balance);

    [WireName("mosaik_end_to_end::Account")]
    internal sealed record Second(string Owner, long Balance, string? Email = null);
}
