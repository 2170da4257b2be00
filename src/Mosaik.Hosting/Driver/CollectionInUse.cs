namespace Mosaik.Hosting.Driver;

/// <summary>
/// Marks a collection that an integration opens directly instead of registering it with the builder. The marker prevents a warning that the
/// collection's configuration section is unused.
/// </summary>
internal sealed record CollectionInUse(string Name);
