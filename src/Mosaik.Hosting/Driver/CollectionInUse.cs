namespace Mosaik.Hosting.Driver;

/// <summary>A marker service for a collection that the host opens itself, so that its configuration section is not reported as unused.</summary>
internal sealed record CollectionInUse(string Name);
