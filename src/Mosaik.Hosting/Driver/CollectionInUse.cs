namespace Mosaik.Hosting.Driver;

/// <summary>A service that says: the host opens a collection of this name by itself, so settings for it are no mistake.</summary>
internal sealed record CollectionInUse(string Name);
