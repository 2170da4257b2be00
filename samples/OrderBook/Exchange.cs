using System.Security.Cryptography;

namespace OrderBook;

/// <summary>The settings that all participants share.</summary>
/// <param name="Network">The network's name.</param>
/// <param name="GroupSecret">The group's secret, which only matchers should know.</param>
/// <param name="Contact">The address of the seed node, or null for the first node.</param>
internal sealed record Exchange(string Network, string GroupSecret, string? Contact)
{
    /// <summary>The parent of the matchers' data directories, or null to persist nothing.</summary>
    public string? Data { get; init; }

    /// <summary>Returns fixed settings, because a data directory belongs to one network, and a new secret would create a new group.</summary>
    public static Exchange KeptIn(string data) =>
        new("order-book", "a real exchange has a secret that cannot be guessed", null) { Data = Path.GetFullPath(data) };

    /// <summary>Returns random settings, which isolate this run from other runs.</summary>
    public static Exchange New() => new($"order-book-{Guid.NewGuid()}", Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(32)), null);
}
