using Orleans.Storage;

namespace Mosaik.Orleans;

/// <summary>Options for a grain storage provider.</summary>
public sealed class MosaikStorageOptions : MosaikTableOptions
{
    /// <summary>
    /// The serializer of grain state. Null (the default) uses the serializer that is registered under the provider's name, or else the
    /// default serializer of Orleans.
    /// </summary>
    public IGrainStorageSerializer? GrainStorageSerializer { get; set; }
}
