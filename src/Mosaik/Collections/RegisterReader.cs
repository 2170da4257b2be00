using Mosaik.Collections.Driver;

namespace Mosaik.Collections;

/// <summary>
/// A read-only handle to a replicated value: <c>network.Collections.RegisterReader&lt;Config&gt;("config")</c>.
/// </summary>
/// <typeparam name="T">The type of the value.</typeparam>
public class RegisterReader<T> : ValueReader<T>
{
    internal RegisterReader(CollectionHandleContext handle)
        : base(handle)
    {
    }
}
