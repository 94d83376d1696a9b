// A JUnit test with io.fabric8:kube-api-test-client-inject. See docs/envtest.md.
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.fabric8.kubeapitest.junit.EnableKubeAPIServer;
import io.fabric8.kubernetes.api.model.ConfigMapBuilder;
import io.fabric8.kubernetes.client.KubernetesClient;
import java.util.Map;
import org.junit.jupiter.api.Test;

@EnableKubeAPIServer
class ApiTest {
  static KubernetesClient client;

  @Test
  void keepsAConfigMap() {
    client.resource(new ConfigMapBuilder().withNewMetadata().withNamespace("default").withName("colours").endMetadata()
        .withData(Map.of("sky", "blue")).build()).create();
    assertEquals("blue", client.configMaps().inNamespace("default").withName("colours").get().getData().get("sky"));
  }
}
